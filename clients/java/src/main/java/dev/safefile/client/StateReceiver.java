package dev.safefile.client;

import dev.safefile.v1.FileOpsServiceGrpc;
import dev.safefile.v1.ReadFilesRequest;
import dev.safefile.v1.ReadFilesResponse;
import io.grpc.Context;
import io.grpc.Status;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * Receives the states of a tree on a thread of its own, so that a slow caller skips to the newest one. Its first failure
 * ends it, and so does the end of the context in which it was made.
 */
final class StateReceiver implements AutoCloseable {
    /** @param isCurrent the state has come after the service has said that it watches the tree */
    record Received(State state, boolean isCurrent) {}

    private final Reads client;
    private final StateReader reader;
    private final String tree;
    private final Context.CancellableContext context = Context.current().withCancellation();
    private final SortedMap<String, State.Entry> files;
    private String resumeToken;
    private boolean isWatched;
    private boolean isCurrent;
    private boolean hasArrived;
    private RuntimeException failure;

    StateReceiver(Reads client, StateReader reader, String tree, State base) {
        this.client = client;
        this.reader = reader;
        this.tree = tree;
        files = new TreeMap<>(base.files());
        resumeToken = base.resumeToken();
        Runnable traced = io.opentelemetry.context.Context.current().wrap((Runnable) this::run);
        Thread thread = new Thread(context.wrap(traced), "safefile-follow-" + tree);
        thread.setDaemon(true);
        thread.start();
    }

    /** The newest state, once one has come since this last returned. */
    synchronized Received next() {
        try {
            while (!hasArrived && failure == null) wait();
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            throw Failures.cancelledBefore(null);
        }
        if (failure != null) throw failure;
        hasArrived = false;
        return new Received(new State(new TreeMap<>(files), List.of(), resumeToken, tree), isCurrent);
    }

    @Override
    public void close() {
        context.cancel(null);
    }

    private void run() {
        try {
            receive();
        } catch (RuntimeException error) {
            fail(error);
        }
    }

    private void receive() {
        ReadFilesRequest request = reader.request()
                .setTree(tree)
                .setChangedSince(resumeToken)
                .setFollow(true)
                .build();
        var method = FileOpsServiceGrpc.getReadFilesMethod();
        try (var messages = client.connection.watch(method, from -> request, any -> null, null, client.options.idle)) {
            var parts = new StateParts(request);
            for (ReadFilesResponse message : messages) {
                parts.add(message);
                isWatched |= !parts.hasBegun();
                if (!parts.isWhole()) continue;
                publish(parts);
                parts = new StateParts(request);
            }
            if (parts.hasBegun()) publish(parts);
        }
        throw Failures.own(Status.Code.UNAVAILABLE, "The replica has ended the stream of states.", Map.of(), null);
    }

    private synchronized void publish(StateParts parts) {
        try {
            resumeToken = parts.applyToFollowed(files);
        } catch (SafefileException damage) {
            // The files are no state of the tree now, so nobody may take them.
            fail(damage);
            throw damage;
        }
        isCurrent = isWatched;
        hasArrived = true;
        notifyAll();
    }

    private synchronized void fail(RuntimeException error) {
        failure = error;
        notifyAll();
    }
}
