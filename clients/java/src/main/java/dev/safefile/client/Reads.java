package dev.safefile.client;

import dev.safefile.v1.FileInfo;
import dev.safefile.v1.FileOpsServiceGrpc;
import dev.safefile.v1.ListFilesRequest;
import dev.safefile.v1.ListFilesResponse;
import dev.safefile.v1.ListRevisionsRequest;
import dev.safefile.v1.ListRevisionsResponse;
import dev.safefile.v1.RecoveryServiceGrpc;
import dev.safefile.v1.Revision;
import dev.safefile.v1.RevisionKind;
import dev.safefile.v1.StatFileRequest;
import dev.safefile.v1.WatchFilesRequest;
import dev.safefile.v1.WatchFilesResponse;
import java.io.IOException;
import java.io.InputStream;
import java.util.Collection;
import java.util.function.Consumer;

/** The calls that change nothing. */
abstract class Reads extends Calls {
    final Contents contents;

    Reads(ClientOptions options) {
        super(options);
        this.contents = new Contents(connection, options);
    }

    /** Describes the file or directory at a path; "" is the root. */
    public FileInfo stat(String path) {
        return stat(path, given -> {});
    }

    public FileInfo stat(String path, Consumer<CallOptions> fill) {
        CallOptions given = filled(new CallOptions(), fill);
        StatFileRequest request = StatFileRequest.newBuilder()
                .setVolume(volume(given))
                .setPath(path)
                .build();
        return ask(FileOpsServiceGrpc.getStatFileMethod(), request, given).getFile();
    }

    /** Lists the entries of a directory, sorted, over all pages. */
    public Iterable<FileInfo> list(String path) {
        return list(path, given -> {});
    }

    public Iterable<FileInfo> list(String path, Consumer<ListOptions> fill) {
        ListOptions given = filled(new ListOptions(), fill);
        ListFilesRequest request = ListFilesRequest.newBuilder()
                .setVolume(volume(given))
                .setPath(path)
                .setRecursive(given.recursive)
                .setPageSize(given.pageSize)
                .build();
        return new Pages<>(
                token -> ask(
                        FileOpsServiceGrpc.getListFilesMethod(),
                        request.toBuilder().setPageToken(token).build(),
                        given),
                page -> {
                    page.getLeftOutList().forEach(given.onLeftOut);
                    return page.getFilesList();
                },
                ListFilesResponse::getNextPageToken);
    }

    /** Reads a small file into memory. */
    public Content read(String path) {
        return read(path, given -> {});
    }

    public Content read(String path, Consumer<ReadOptions> fill) {
        ReadOptions given = filled(new ReadOptions(), fill);
        return contents.whole(() -> contents.file(path, volume(given), given), given);
    }

    /** Reads up to 10,000 paths with 64 MiB as one state. A missing path is no error. */
    public State readFiles(Collection<String> paths) {
        return readFiles(paths, given -> {});
    }

    public State readFiles(Collection<String> paths, Consumer<StateOptions> fill) {
        return new StateReader(this, filled(new StateOptions(), fill)).paths(paths);
    }

    /** Reads all that lies below a directory as one state, with the same limits. A missing tree has no entries. */
    public State readTree(String tree) {
        return readTree(tree, given -> {});
    }

    public State readTree(String tree, Consumer<StateOptions> fill) {
        return new StateReader(this, filled(new StateOptions(), fill)).tree(tree);
    }

    /** Yields one whole state of a tree after another, and reads only what has changed. */
    public TreeFollower follow(String tree) {
        return follow(tree, given -> {});
    }

    public TreeFollower follow(String tree, Consumer<StateOptions> fill) {
        return new TreeFollower(this, tree, filled(new StateOptions(), fill));
    }

    /**
     * Opens a file of any size as a stream. Its content is complete only once its end was read without an exception.
     */
    public Download download(String path) {
        return download(path, given -> {});
    }

    public Download download(String path, Consumer<ReadOptions> fill) {
        ReadOptions given = filled(new ReadOptions(), fill);
        return contents.resumable(
                path, volume(given), contents.open(given, () -> contents.file(path, volume(given), given)));
    }

    /** The same as `download`, but all failures are IOExceptions; see {@link SafefileException#toIOException}. */
    public InputStream newInputStream(String path) throws IOException {
        return newInputStream(path, given -> {});
    }

    public InputStream newInputStream(String path, Consumer<ReadOptions> fill) throws IOException {
        try {
            return new DownloadStream(download(path, fill));
        } catch (SafefileException failure) {
            throw failure.toIOException();
        }
    }

    /**
     * Yields the changes of a file or tree as they are committed, in order for each path, until the watch is closed.
     * The first message comes at once: every change committed after it is reported. After a broken connection the watch
     * resumes by itself.
     */
    public Watch<WatchFilesResponse> watch(String path) {
        return watch(path, given -> {});
    }

    public Watch<WatchFilesResponse> watch(String path, Consumer<WatchOptions> fill) {
        WatchOptions given = filled(new WatchOptions(), fill);
        WatchFilesRequest.Builder request = WatchFilesRequest.newBuilder()
                .setVolume(volume(given))
                .setPath(path)
                .setFollowReleases(given.followReleases)
                .setRecursive(given.recursive);
        return connection
                .watch(
                        FileOpsServiceGrpc.getWatchFilesMethod(),
                        token -> request.setResumeToken(token).build(),
                        WatchFilesResponse::getResumeToken,
                        given.resumeToken,
                        options.idle)
                .limitedBy(given);
    }

    /**
     * A watch that yields only changes: each one that is committed after this call has returned, at least once. So call
     * it, then read the files, then begin the loop.
     */
    public ChangeWatch changes(String path) {
        return changes(path, given -> {});
    }

    public ChangeWatch changes(String path, Consumer<WatchOptions> fill) {
        return new ChangeWatch(watch(path, fill), path);
    }

    /** Lists the revisions of a path, newest first, over all pages. */
    public Iterable<Revision> revisions(String path) {
        return revisions(path, given -> {});
    }

    public Iterable<Revision> revisions(String path, Consumer<ListOptions> fill) {
        ListOptions given = filled(new ListOptions(), fill);
        ListRevisionsRequest request = ListRevisionsRequest.newBuilder()
                .setVolume(volume(given))
                .setPath(path)
                .setTree(given.recursive)
                .setFollow(given.follow)
                .setPageSize(given.pageSize)
                .build();
        return new Pages<>(
                token -> ask(
                        RecoveryServiceGrpc.getListRevisionsMethod(),
                        request.toBuilder().setPageToken(token).build(),
                        given),
                page -> {
                    if (given.follow
                            && !page.getFollowed()
                            && page.getRevisionsList().stream().anyMatch(Reads::isMoveTarget))
                        given.onNotFollowed.run();
                    return page.getRevisionsList();
                },
                ListRevisionsResponse::getNextPageToken);
    }

    private static boolean isMoveTarget(Revision revision) {
        return revision.getKind() == RevisionKind.REVISION_KIND_MOVE
                && !revision.getEtag().isEmpty();
    }

    /** Reads the content of a revision into memory. Revision 0 is the newest. */
    public Content readRevision(String path, long revision) {
        return readRevision(path, revision, given -> {});
    }

    public Content readRevision(String path, long revision, Consumer<ReadOptions> fill) {
        ReadOptions given = filled(new ReadOptions(), fill);
        return contents.whole(() -> contents.revision(path, revision, volume(given), given), given);
    }

    /** Opens a revision of any size as a stream, also of a file that is deleted by now. Revision 0 is the newest. */
    public Download downloadRevision(String path, long revision) {
        return downloadRevision(path, revision, given -> {});
    }

    public Download downloadRevision(String path, long revision, Consumer<ReadOptions> fill) {
        ReadOptions given = filled(new ReadOptions(), fill);
        Download download = contents.open(given, () -> contents.revision(path, revision, volume(given), given));
        return contents.resumable(path, volume(given), download);
    }
}
