package dev.safefile.client;

import dev.safefile.v1.FileType;
import dev.safefile.v1.WatchFilesResponse;
import io.grpc.Context;
import io.grpc.Status;
import java.text.Normalizer;
import java.time.Duration;
import java.util.Iterator;
import java.util.Map;
import java.util.NoSuchElementException;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * The state of a tree, and then each newer one that differs, until any thread closes it. A slow consumer skips states.
 * It waits for the service, and after the first state outlasts all trouble. It can be iterated once.
 */
public final class TreeFollower implements Iterable<State>, AutoCloseable {
    /** How long waiting events are skipped before a read, so that steady changes cannot put it off. */
    private static final Duration COALESCING_MAX = Duration.ofMillis(100);

    private final Reads client;
    private final String tree;
    private final StateReader reader;
    private final Loop loop;
    private final Context.CancellableContext context = Context.current().withCancellation();
    private final AtomicBoolean taken = new AtomicBoolean();
    private volatile boolean closed;
    private State last;
    /** It only says when to read, so each state is the service's own. */
    private Watch<WatchFilesResponse> watch;

    TreeFollower(Reads client, String tree, StateOptions given) {
        this.client = client;
        this.tree = tree;
        given.isOnce = true;
        loop = new Loop(client.connection, new TroubleReporter("follow of \"" + tree + "\"", given.onTrouble));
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
            awaitDifferent();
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
        State yielded = last;
        boolean isDue = last == null;
        while (last == null || (yielded != null && last.files().equals(yielded.files()))) {
            if (watch != null) loop.recovered();
            try {
                if (!isDue) awaitTrigger();
                isDue = true;
                last = read();
                isDue = false;
                loop.isRunning = true;
            } catch (SafefileException failure) {
                if (watch != null) watch.close();
                watch = null;
                // A follower that gets no stream for its watch still reads after each pause.
                isDue |= failure.code() == Status.Code.RESOURCE_EXHAUSTED;
                loop.after(failure, false);
            }
        }
    }

    private State read() {
        State next = reader.tree(tree, last == null ? State.EMPTY : last);
        var files = next.files();
        State.Entry root = files.getOrDefault(tree, files.get(Normalizer.normalize(tree, Normalizer.Form.NFC)));
        if (root != null && root.file().getType() == FileType.FILE_TYPE_SYMLINK)
            throw State.noContent(tree, root.file());
        return next;
    }

    /** Waits for the end of an operation or a gap. After an error, it waits for the first message of a new watch. */
    private void awaitTrigger() {
        if (watch == null) {
            watch = client.watch(tree, options -> {
                options.isOnce = true;
                options.volume(reader.given().volume)
                        .recursive(true)
                        .followReleases(true)
                        .resumeToken(last.resumeToken());
            });
        }
        while (true) {
            WatchFilesResponse event = watch.take();
            if (event == null) throw Failures.own(Status.Code.UNAVAILABLE, "The watch ended.", Map.of(), null);
            if (loop.isFailing || event.hasGap()) break;
            if (event.hasChange() && ChangeWatch.endsOperation(event.getChange())) break;
        }
        watch.skipWaiting(Deadline.in(COALESCING_MAX));
    }
}
