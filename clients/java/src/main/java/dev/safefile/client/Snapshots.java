package dev.safefile.client;

import dev.safefile.v1.CreateSnapshotRequest;
import dev.safefile.v1.CreateSnapshotResponse;
import dev.safefile.v1.DeleteSnapshotRequest;
import dev.safefile.v1.GetSnapshotRequest;
import dev.safefile.v1.ListSnapshotsRequest;
import dev.safefile.v1.ListSnapshotsResponse;
import dev.safefile.v1.Snapshot;
import dev.safefile.v1.SnapshotProgress;
import dev.safefile.v1.SnapshotServiceGrpc;
import io.grpc.Status;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.Consumer;

/** Named states of trees. The path "" is the whole volume. */
public final class Snapshots {
    /** How often a call that has begun goes on after a failure. Progress alone does not show that it can succeed. */
    private static final int BREAKS_MAX = 8;

    /** The most snapshots that the service puts into a page. */
    private static final int PAGE_SIZE = 1000;

    private final Reads client;

    Snapshots(Reads client) {
        this.client = client;
    }

    /**
     * Captures a tree and gives its state a name. There is no deadline. After a broken connection it goes on, at any
     * replica. An empty request id becomes a new UUID. Check `leftOutCount` of the snapshot in the answer: it is made
     * also if the capture has to leave entries out.
     */
    public CreateSnapshotResponse create(CreateSnapshotRequest request) {
        return create(request, progress -> {});
    }

    /** The same. `onProgress` is called every second while the call lasts. */
    public CreateSnapshotResponse create(CreateSnapshotRequest request, Consumer<SnapshotProgress> onProgress) {
        var sent = CreateSnapshotRequest.newBuilder()
                .setVolume(client.options.volume)
                .setRequestId(UUID.randomUUID().toString())
                .mergeFrom(request);
        CreateSnapshotRequest locked = client.connection.locks.underHeld(sent.build());
        CreateSnapshotResponse made = null;
        try (var events = client.stream(SnapshotServiceGrpc.getCreateSnapshotMethod(), locked, BREAKS_MAX)) {
            for (CreateSnapshotResponse event : events) {
                if (event.hasSnapshot()) made = event;
                else onProgress.accept(event.getProgress());
            }
        } catch (SafefileException failure) {
            throw client.connection.locks.noticed(failure);
        }
        if (made != null) return made;
        throw Failures.own(Status.Code.INTERNAL, "The server ended the call without an answer.", Map.of(), null);
    }

    /** Describes a snapshot. Fails with BACKUP_VERSION when there is none of that name. */
    public Snapshot get(String name) {
        return get(name, given -> {});
    }

    public Snapshot get(String name, Consumer<CallOptions> fill) {
        CallOptions given = Calls.filled(new CallOptions(), fill);
        var sent =
                GetSnapshotRequest.newBuilder().setVolume(client.volume(given)).setName(name);
        return client.ask(SnapshotServiceGrpc.getGetSnapshotMethod(), sent.build(), given)
                .getSnapshot();
    }

    /** All snapshots whose trees have the path or lie below it, oldest first. */
    public List<Snapshot> list(String path) {
        return list(path, given -> {});
    }

    public List<Snapshot> list(String path, Consumer<CallOptions> fill) {
        List<Snapshot> all = new ArrayList<>();
        find(ListSnapshotsRequest.newBuilder().setPath(path).build(), fill).forEach(all::add);
        return Collections.unmodifiableList(all);
    }

    /**
     * The snapshots that the request selects, as by its labels. Each page is fetched when the one before is used up, so
     * you can stop early.
     */
    public Iterable<Snapshot> find(ListSnapshotsRequest request) {
        return find(request, given -> {});
    }

    public Iterable<Snapshot> find(ListSnapshotsRequest request, Consumer<CallOptions> fill) {
        CallOptions given = Calls.filled(new CallOptions(), fill);
        var sent = ListSnapshotsRequest.newBuilder()
                .setVolume(client.volume(given))
                .setPageSize(PAGE_SIZE)
                .mergeFrom(request)
                .build();
        return new Pages<>(
                token -> client.ask(
                        SnapshotServiceGrpc.getListSnapshotsMethod(),
                        sent.toBuilder().setPageToken(token).build(),
                        given),
                ListSnapshotsResponse::getSnapshotsList,
                ListSnapshotsResponse::getNextPageToken);
    }

    /** Deletes a snapshot and returns it. Fails with BACKUP_VERSION when there is none of that name. */
    public Snapshot delete(String name) {
        return delete(name, given -> {});
    }

    public Snapshot delete(String name, Consumer<CallOptions> fill) {
        CallOptions given = Calls.filled(new CallOptions(), fill);
        Snapshot snapshot = get(name, fill);
        // With the id, a repeated call cannot delete a later snapshot of that name.
        var sent = DeleteSnapshotRequest.newBuilder()
                .setVolume(client.volume(given))
                .setName(name)
                .setSnapshotId(snapshot.getSnapshotId());
        client.ask(SnapshotServiceGrpc.getDeleteSnapshotMethod(), sent.build(), given);
        return snapshot;
    }
}
