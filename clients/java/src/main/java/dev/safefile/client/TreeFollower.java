package dev.safefile.client;

import io.grpc.Context;
import io.grpc.Status;
import java.lang.ref.Cleaner;
import java.util.Iterator;
import java.util.List;
import java.util.NoSuchElementException;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * The state of a tree, and then each newer one that differs, until any thread closes it. A slow consumer skips states.
 * It waits for the service, and after the first state outlasts all trouble. It can be iterated once.
 */
public final class TreeFollower implements Iterable<State>, AutoCloseable {
    private static final Cleaner CLEANER = Cleaner.create();

    private final Reads client;
    private final String tree;
    private final StateReader reader;
    private final Loop loop;
    private final Context.CancellableContext context = Context.current().withCancellation();
    private final AtomicBoolean taken = new AtomicBoolean();
    private volatile boolean closed;
    private State last;
    private StateReceiver receiver;
    private boolean isCurrent;

    TreeFollower(Reads client, String tree, StateOptions given) {
        this.client = client;
        this.tree = tree;
        given.isOnce = true;
        loop = new Loop(client.connection, new TroubleReporter("follow of \"" + tree + "\"", given.onTrouble));
        reader = new StateReader(client, given);
        // The receiver's thread would otherwise keep the stream of a follower that was dropped.
        CLEANER.register(this, context::close);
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
        boolean isRefused = false;
        while (last == null || (yielded != null && last.files().equals(yielded.files()))) {
            if (isCurrent) loop.recovered();
            isCurrent = false;
            try {
                last = last == null || isRefused ? read() : receive();
                isRefused = false;
                loop.isRunning = true;
            } catch (SafefileException failure) {
                if (receiver != null) receiver.close();
                receiver = null;
                // A follower that gets no stream to keep open still reads after each pause.
                isRefused = failure.code() == Status.Code.RESOURCE_EXHAUSTED;
                loop.after(failure, false);
            }
        }
    }

    private State read() {
        State base = last == null ? State.EMPTY : last;
        var request = reader.request().setTree(tree).setChangedSince(base.resumeToken());
        var files = new TreeMap<>(base.files());
        String resumeToken = reader.read(request.build()).applyToFollowed(files);
        return new State(files, List.of(), resumeToken, tree);
    }

    private State receive() {
        if (receiver == null) receiver = new StateReceiver(client, reader, tree, last);
        var received = receiver.next();
        isCurrent = received.isCurrent();
        return received.state();
    }
}
