package dev.safefile.client;

import dev.safefile.v1.WatchFilesResponse;
import io.grpc.Context;
import io.grpc.Status;
import java.time.Duration;
import java.util.Iterator;
import java.util.Map;
import java.util.NoSuchElementException;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * The state of a tree, and then each newer one that differs, until any thread closes it. A slow consumer skips states.
 * After the first state it outlasts gaps, failovers and outages. It can be iterated once.
 */
public final class TreeFollower implements Iterable<State>, AutoCloseable {
    /** How long waiting events are skipped before a read, so that steady changes cannot put it off. */
    private static final Duration COALESCING_MAX = Duration.ofMillis(100);

    private final Reads client;
    private final String tree;
    private final StateReader reader;
    private final Context.CancellableContext context = Context.current().withCancellation();
    private final AtomicBoolean taken = new AtomicBoolean();
    private volatile boolean closed;
    private State last;
    /** It only says when to read, so each state is the service's own. */
    private Watch<WatchFilesResponse> watch;

    TreeFollower(Reads client, String tree, StateOptions given) {
        this.client = client;
        this.tree = tree;
        reader = new StateReader(client, given);
    }

    @Override
    public Iterator<State> iterator() {
        if (taken.getAndSet(true)) throw new IllegalStateException("a follower can be iterated once");
        return new Iterator<>() {
            private boolean isAhead;

            @Override
            public boolean hasNext() {
                if (!isAhead) isAhead = advance();
                return isAhead;
            }

            @Override
            public State next() {
                if (!hasNext()) throw new NoSuchElementException("the follower is closed");
                isAhead = false;
                return last;
            }
        };
    }

    /** A thread that waits for a state finds the end of the iteration. */
    @Override
    public void close() {
        closed = true;
        context.cancel(null);
    }

    private boolean advance() {
        Context before = context.attach();
        try {
            if (last == null) last = reader.tree(tree, State.EMPTY);
            else awaitDifferent();
            return true;
        } catch (SafefileException failure) {
            if (closed) return false;
            close();
            throw failure;
        } finally {
            context.detach(before);
        }
    }

    private void awaitDifferent() {
        Retry pauses = client.connection.retry();
        State yielded = last;
        boolean isStale = false;
        while (last.files().equals(yielded.files())) {
            try {
                if (!isStale) awaitTrigger();
                isStale = true;
                last = reader.tree(tree, last);
                isStale = false;
                pauses.reset();
            } catch (SafefileException failure) {
                if (!Failures.isTransient(failure)) throw failure;
                pauses.pauseAfter(failure);
            }
        }
    }

    /** Waits for the end of an operation or a gap. After an error, the next watch begins at the last read. */
    private void awaitTrigger() {
        if (watch == null) {
            watch = client.watch(tree, options -> options.volume(reader.given().volume)
                    .recursive(true)
                    .followReleases(true)
                    .resumeToken(last.resumeToken()));
        }
        try {
            while (true) {
                WatchFilesResponse event = watch.take();
                if (event == null) throw Failures.own(Status.Code.UNAVAILABLE, "The watch ended.", Map.of(), null);
                if (event.hasGap() || (event.hasChange() && ChangeWatch.endsOperation(event.getChange()))) break;
            }
            watch.skipWaiting(Deadline.in(COALESCING_MAX));
        } catch (SafefileException failure) {
            watch.close();
            watch = null;
            throw failure;
        }
    }
}
