package dev.safefile.client;

import dev.safefile.v1.DeletedEntry;
import dev.safefile.v1.DiffTreeRequest;
import dev.safefile.v1.DiffTreeResponse;
import dev.safefile.v1.FileInfo;
import dev.safefile.v1.GetUsageRequest;
import dev.safefile.v1.GetUsageResponse;
import dev.safefile.v1.HistoryServiceGrpc;
import dev.safefile.v1.ListDeletedRequest;
import dev.safefile.v1.ListDeletedResponse;
import dev.safefile.v1.ListOperationsRequest;
import dev.safefile.v1.ListOperationsResponse;
import dev.safefile.v1.ListPastRequest;
import dev.safefile.v1.ListPastResponse;
import dev.safefile.v1.LoggedOperation;
import dev.safefile.v1.Point;
import dev.safefile.v1.ReadPastRequest;
import dev.safefile.v1.StatPastRequest;
import dev.safefile.v1.StatPastResponse;
import java.util.function.Consumer;

/**
 * Reads files and trees as they were. The path "" is the whole volume. A request that names no volume gets that of the
 * client.
 */
public final class Past {
    private final Reads client;

    Past(Reads client) {
        this.client = client;
    }

    /** Describes what a path held. Fails with PATH_NOT_FOUND for nothing, and BACKUP_VERSION when that is not known. */
    public StatPastResponse stat(String path, Point point) {
        return stat(path, point, given -> {});
    }

    public StatPastResponse stat(String path, Point point, Consumer<CallOptions> fill) {
        CallOptions given = Calls.filled(new CallOptions(), fill);
        var sent = StatPastRequest.newBuilder()
                .setVolume(client.volume(given))
                .setPath(path)
                .setPoint(point);
        return client.ask(HistoryServiceGrpc.getStatPastMethod(), sent.build(), given);
    }

    /**
     * Lists the entries that a directory had, sorted, over all pages. Without `onUnknown`, it fails at a path of which
     * history cannot tell what it held.
     */
    public Iterable<FileInfo> list(String path, Point point) {
        return list(path, point, given -> {});
    }

    public Iterable<FileInfo> list(String path, Point point, Consumer<PastListOptions> fill) {
        PastListOptions given = Calls.filled(new PastListOptions(), fill);
        ListPastRequest sent = ListPastRequest.newBuilder()
                .setVolume(client.volume(given))
                .setPath(path)
                .setPoint(point)
                .setRecursive(given.recursive)
                .setPageSize(given.pageSize)
                .build();
        return new Pages<>(
                token -> client.ask(
                        HistoryServiceGrpc.getListPastMethod(),
                        sent.toBuilder().setPageToken(token).build(),
                        given),
                page -> {
                    page.getUnknownList().forEach(given.onUnknown);
                    page.getNotesList().forEach(given.onNote);
                    return page.getFilesList();
                },
                ListPastResponse::getNextPageToken);
    }

    /** Opens the content that a file had. It is complete only once its end was read without an exception. */
    public Download download(String path, Point point) {
        return download(path, point, given -> {});
    }

    public Download download(String path, Point point, Consumer<ReadOptions> fill) {
        ReadOptions given = Calls.filled(new ReadOptions(), fill);
        ReadPastRequest sent = ReadPastRequest.newBuilder()
                .setVolume(client.volume(given))
                .setPath(path)
                .setPoint(point)
                .setOffset(given.offset)
                .setLimit(given.limit)
                .build();
        Contents contents = client.contents;
        Download download = contents.open(
                given, () -> contents.download(path, HistoryServiceGrpc.getReadPastMethod(), sent, ContentPart::of));
        return contents.resumable(path, sent.getVolume(), download);
    }

    /** Lists the paths that have a history and are gone, sorted, over all pages. */
    public Iterable<DeletedEntry> deleted(String path) {
        return deleted(path, given -> {});
    }

    public Iterable<DeletedEntry> deleted(String path, Consumer<ListOptions> fill) {
        ListOptions given = Calls.filled(new ListOptions(), fill);
        ListDeletedRequest sent = ListDeletedRequest.newBuilder()
                .setVolume(client.volume(given))
                .setPath(path)
                .setRecursive(given.recursive)
                .setPageSize(given.pageSize)
                .build();
        return new Pages<>(
                token -> client.ask(
                        HistoryServiceGrpc.getListDeletedMethod(),
                        sent.toBuilder().setPageToken(token).build(),
                        given),
                ListDeletedResponse::getEntriesList,
                ListDeletedResponse::getNextPageToken);
    }

    /**
     * Lists the operations on a tree, newest first, over all pages. Without `onWarning`, it fails with DATA_LOSS when
     * damage may have hidden operations.
     */
    public Iterable<LoggedOperation> operations(String path) {
        return operations(path, given -> {});
    }

    public Iterable<LoggedOperation> operations(String path, Consumer<OperationsOptions> fill) {
        OperationsOptions given = Calls.filled(new OperationsOptions(), fill);
        ListOperationsRequest sent = ListOperationsRequest.newBuilder()
                .setVolume(client.volume(given))
                .setPath(path)
                .setPageSize(given.pageSize)
                .build();
        return new Pages<>(
                token -> client.ask(
                        HistoryServiceGrpc.getListOperationsMethod(),
                        sent.toBuilder().setPageToken(token).build(),
                        given),
                page -> {
                    if (!page.getWarning().isEmpty()) given.onWarning.accept(page.getWarning());
                    return page.getOperationsList();
                },
                ListOperationsResponse::getNextPageToken);
    }

    /** Yields the differences of a tree between two points. After a broken connection it fails; call it again. */
    public Watch<DiffTreeResponse> diff(DiffTreeRequest request) {
        var sent = DiffTreeRequest.newBuilder().setVolume(client.options.volume).mergeFrom(request);
        return client.stream(HistoryServiceGrpc.getDiffTreeMethod(), sent.build(), 0);
    }

    /** What live files and history take at and below a path. The first row is the path itself. */
    public GetUsageResponse usage(GetUsageRequest request) {
        var sent = GetUsageRequest.newBuilder().setVolume(client.options.volume).mergeFrom(request);
        GetUsageResponse.Builder whole = GetUsageResponse.newBuilder();
        try (var parts = client.stream(HistoryServiceGrpc.getGetUsageMethod(), sent.build(), 0)) {
            for (GetUsageResponse part : parts) whole.mergeFrom(part);
        }
        return whole.build();
    }
}
