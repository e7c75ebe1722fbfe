package dev.safefile.client;

import dev.safefile.v1.AppendFileRequest;
import dev.safefile.v1.AppendFileResponse;
import dev.safefile.v1.CopyFileRequest;
import dev.safefile.v1.DeleteFileRequest;
import dev.safefile.v1.ExecuteTransactionRequest;
import dev.safefile.v1.ExecuteTransactionResponse;
import dev.safefile.v1.FileEdit;
import dev.safefile.v1.FileOpsServiceGrpc;
import dev.safefile.v1.MakeDirectoryRequest;
import dev.safefile.v1.MakeLinkRequest;
import dev.safefile.v1.MoveFileRequest;
import dev.safefile.v1.MoveFileResponse;
import dev.safefile.v1.MutationResult;
import dev.safefile.v1.PatchFileRequest;
import dev.safefile.v1.RecoveryServiceGrpc;
import dev.safefile.v1.RollbackFileRequest;
import dev.safefile.v1.SetAttributesRequest;
import dev.safefile.v1.TransactionAttributes;
import dev.safefile.v1.TreeResult;
import dev.safefile.v1.WriteFileRequest;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.function.Consumer;

/** The calls that change files. */
abstract class Changes extends Reads {
    /** The most content that a write, an append, a patch or a whole transaction may carry. */
    private static final int DATA_BYTES_MAX = 1024 * 1024;

    Changes(ClientOptions options) {
        super(options);
    }

    /** Creates or replaces a file. More than 1 MiB is sent as an upload. */
    public MutationResult write(String path, byte[] bytes) {
        return write(path, bytes, given -> {});
    }

    public MutationResult write(String path, byte[] bytes, Consumer<WriteOptions> fill) {
        WriteOptions given = filled(new WriteOptions(), fill);
        if (bytes.length > DATA_BYTES_MAX) return writeLarge(path, bytes, given);
        WriteFileRequest.Builder request = WriteFileRequest.newBuilder()
                .setVolume(volume(given))
                .setPath(path)
                .setOptions(given.message())
                .setData(Protos.view(bytes))
                .setSha256(Protos.sha256(bytes));
        if (given.mode != null) request.setMode(given.mode);
        if (given.updateTime != null) request.setUpdateTime(Protos.timestamp(given.updateTime));
        return change(FileOpsServiceGrpc.getWriteFileMethod(), request.build(), given)
                .getResult();
    }

    private MutationResult writeLarge(String path, byte[] bytes, WriteOptions given) {
        UploadOptions upload = new UploadOptions();
        upload.mode = given.mode;
        upload.updateTime = given.updateTime;
        upload.deadline = deadline(given, given.lockWait);
        try {
            return contents.upload(path, volume(given), UploadSource.of(bytes), given.message(), upload);
        } catch (IOException impossible) {
            throw new UncheckedIOException(impossible);
        }
    }

    /**
     * Creates or replaces a file of any size. The source is read no faster than the server takes its bytes. When the
     * connection breaks, the upload resumes at any replica.
     *
     * An exception of the source is thrown unchanged, and the file is unchanged, too. Only if an earlier attempt may
     * have committed, it is the cause of a SafefileException with the outcome UNKNOWN.
     */
    public MutationResult upload(String path, UploadSource source) throws IOException {
        return upload(path, source, given -> {});
    }

    public MutationResult upload(String path, UploadSource source, Consumer<UploadOptions> fill) throws IOException {
        UploadOptions given = filled(new UploadOptions(), fill);
        given.deadline = deadline(given, given.lockWait);
        return contents.upload(path, volume(given), source, given.message(), given);
    }

    /** Adds 1 byte to 1 MiB at the end of a file, which is created if missing. Readers see all added bytes or none. */
    public AppendFileResponse append(String path, byte[] bytes) {
        return append(path, bytes, given -> {});
    }

    public AppendFileResponse append(String path, byte[] bytes, Consumer<WriteOptions> fill) {
        WriteOptions given = filled(new WriteOptions(), fill);
        AppendFileRequest.Builder request = AppendFileRequest.newBuilder()
                .setVolume(volume(given))
                .setPath(path)
                .setOptions(given.message());
        if (given.updateTime != null) {
            throw Failures.refused("update_time", "cannot be given to an append", given.requestId);
        }
        checkSize(bytes.length, "data", given.requestId);
        request.setData(Protos.view(bytes)).setSha256(Protos.sha256(bytes));
        if (given.mode != null) request.setMode(given.mode);
        request.setInPlace(given.inPlace);
        return change(FileOpsServiceGrpc.getAppendFileMethod(), request.build(), given);
    }

    /**
     * Replaces parts of a file that exists. Readers see all edits or none. Give 1 to 1,000 edits, by rising offset,
     * without overlap, and with at most 1 MiB of data together. Name what the offsets refer to by `etag` or
     * `ifRevision`: another change may have moved the bytes.
     */
    public MutationResult patch(String path, List<FileEdit> edits) {
        return patch(path, edits, given -> {});
    }

    public MutationResult patch(String path, List<FileEdit> edits, Consumer<PatchOptions> fill) {
        PatchOptions given = filled(new PatchOptions(), fill);
        PatchFileRequest.Builder request = PatchFileRequest.newBuilder()
                .setVolume(volume(given))
                .setPath(path)
                .setOptions(given.message())
                .setSha256(Protos.view(given.sha256));
        checkSize(Transaction.sizeBytes(edits), "edits", given.requestId);
        return change(
                        FileOpsServiceGrpc.getPatchFileMethod(),
                        request.addAllEdits(edits).build(),
                        given)
                .getResult();
    }

    /** Changes mode, modification time or extended attributes of a file, as one revision. */
    public MutationResult setAttributes(String path, Consumer<Attributes> attributes) {
        return setAttributes(path, attributes, given -> {});
    }

    public MutationResult setAttributes(String path, Consumer<Attributes> attributes, Consumer<ChangeOptions> fill) {
        ChangeOptions given = filled(new ChangeOptions(), fill);
        SetAttributesRequest request = attributesOf(attributes)
                .setVolume(volume(given))
                .setPath(path)
                .setOptions(given.message())
                .build();
        return change(FileOpsServiceGrpc.getSetAttributesMethod(), request, given)
                .getResult();
    }

    /**
     * Moves a file or directory atomically, and makes missing parents of the target. A directory may hold at most
     * 125,000 entries, and nothing may be at its target.
     */
    public MoveFileResponse move(String source, String target) {
        return move(source, target, given -> {});
    }

    public MoveFileResponse move(String source, String target, Consumer<MoveOptions> fill) {
        MoveOptions given = filled(new MoveOptions(), fill);
        allowForTree(given);
        MoveFileRequest.Builder request = MoveFileRequest.newBuilder()
                .setVolume(volume(given))
                .setPath(source)
                .setOptions(given.message())
                .setTargetPath(target)
                .setOverwrite(given.overwrite);
        given.target.message().ifPresent(request::setTargetPrecondition);
        return change(FileOpsServiceGrpc.getMoveFileMethod(), request.build(), given);
    }

    /** Copies a file, or one of its revisions, and makes missing parents of the target. */
    public MutationResult copy(String source, String target) {
        return copy(source, target, given -> {});
    }

    public MutationResult copy(String source, String target, Consumer<CopyOptions> fill) {
        CopyOptions given = filled(new CopyOptions(), fill);
        CopyFileRequest.Builder request = CopyFileRequest.newBuilder()
                .setVolume(volume(given))
                .setPath(source)
                .setOptions(given.message())
                .setTargetPath(target)
                .setOverwrite(given.overwrite)
                .setRevision(given.revision);
        given.target.message().ifPresent(request::setTargetPrecondition);
        return change(FileOpsServiceGrpc.getCopyFileMethod(), request.build(), given)
                .getResult();
    }

    /** Makes a directory and its missing parents. */
    public MutationResult makeDirectory(String path) {
        return makeDirectory(path, given -> {});
    }

    public MutationResult makeDirectory(String path, Consumer<DirectoryOptions> fill) {
        DirectoryOptions given = filled(new DirectoryOptions(), fill);
        MakeDirectoryRequest.Builder request = MakeDirectoryRequest.newBuilder()
                .setVolume(volume(given))
                .setPath(path)
                .setOptions(given.message())
                .setAllowExisting(given.allowExisting);
        if (given.mode != null) request.setMode(given.mode);
        return change(FileOpsServiceGrpc.getMakeDirectoryMethod(), request.build(), given)
                .getResult();
    }

    /** Makes a symbolic link at `path`, or replaces one atomically. A relative `target` counts from its directory. */
    public MutationResult link(String path, String target) {
        return link(path, target, given -> {});
    }

    public MutationResult link(String path, String target, Consumer<LinkOptions> fill) {
        return link(path, target.getBytes(StandardCharsets.UTF_8), fill);
    }

    /** The same, for a target that need not be UTF-8. */
    public MutationResult link(String path, byte[] target, Consumer<LinkOptions> fill) {
        LinkOptions given = filled(new LinkOptions(), fill);
        MakeLinkRequest.Builder request = MakeLinkRequest.newBuilder()
                .setVolume(volume(given))
                .setPath(path)
                .setOptions(given.message())
                .setTarget(Protos.view(target))
                .setOverwrite(given.overwrite);
        if (given.updateTime != null) request.setUpdateTime(Protos.timestamp(given.updateTime));
        return change(FileOpsServiceGrpc.getMakeLinkMethod(), request.build(), given)
                .getResult();
    }

    /** Deletes a file. Its content stays readable as revision `backup_revision`. */
    public MutationResult remove(String path) {
        return remove(path, given -> {});
    }

    public MutationResult remove(String path, Consumer<RemoveOptions> fill) {
        RemoveOptions given = filled(new RemoveOptions(), fill);
        if (given.recursive) allowForTree(given);
        DeleteFileRequest request = DeleteFileRequest.newBuilder()
                .setVolume(volume(given))
                .setPath(path)
                .setOptions(given.message())
                .setRecursive(given.recursive)
                .build();
        return change(FileOpsServiceGrpc.getDeleteFileMethod(), request, given).getResult();
    }

    /**
     * Makes up to 1,000 changes on many paths: all are committed or none is, even after a crash. All conditions are
     * about the state before the transaction: {@code client.transaction(tx -> tx.write("a", bytes).move("b", "c"))}.
     */
    public ExecuteTransactionResponse transaction(Consumer<Transaction> steps) {
        return transaction(steps, given -> {});
    }

    public ExecuteTransactionResponse transaction(Consumer<Transaction> steps, Consumer<ChangeOptions> fill) {
        ChangeOptions given = filled(new ChangeOptions(), fill);
        Transaction transaction = new Transaction();
        steps.accept(transaction);
        ExecuteTransactionRequest.Builder request = ExecuteTransactionRequest.newBuilder()
                .setVolume(volume(given))
                .setOptions(given.message())
                .addAllOperations(transaction.operations());
        checkSize(transaction.dataBytes(), "operations", given.requestId);
        return change(FileOpsServiceGrpc.getExecuteTransactionMethod(), request.build(), given);
    }

    /**
     * A large transaction: changes up to 250,000 paths, with contents of any size. All changes are committed or none
     * is, even after a crash. The contents are sent before any path is locked, and a broken transfer is resumed. A
     * later call with the same request id and steps resumes it, too, or returns the result of the first.
     */
    public TreeResult changeTree(Consumer<TreeTransaction> steps) throws IOException {
        return changeTree(steps, given -> {});
    }

    public TreeResult changeTree(Consumer<TreeTransaction> steps, Consumer<TreeOptions> fill) throws IOException {
        TreeOptions given = filled(new TreeOptions(), fill);
        return TreeChange.of(this, filled(new TreeTransaction(), steps), given).run();
    }

    /** Makes the content of an earlier revision the live file, as a new revision. */
    public MutationResult rollback(String path, long revision) {
        return rollback(path, revision, given -> {});
    }

    public MutationResult rollback(String path, long revision, Consumer<ChangeOptions> fill) {
        ChangeOptions given = filled(new ChangeOptions(), fill);
        RollbackFileRequest request = RollbackFileRequest.newBuilder()
                .setVolume(volume(given))
                .setPath(path)
                .setOptions(given.message())
                .setRevision(revision)
                .build();
        return change(RecoveryServiceGrpc.getRollbackFileMethod(), request, given)
                .getResult();
    }

    private static SetAttributesRequest.Builder attributesOf(Consumer<Attributes> fill) {
        TransactionAttributes given = filled(new Attributes(), fill).message();
        SetAttributesRequest.Builder request = SetAttributesRequest.newBuilder()
                .putAllSetXattrs(given.getSetXattrsMap())
                .addAllRemoveXattrs(given.getRemoveXattrsList());
        if (given.hasMode()) request.setMode(given.getMode());
        if (given.hasUpdateTime()) request.setUpdateTime(given.getUpdateTime());
        return request;
    }

    /** Refuses content too large for a message. gRPC would refuse it without saying what became of the file. */
    private static void checkSize(long sizeBytes, String field, String requestId) {
        if (sizeBytes <= DATA_BYTES_MAX) return;
        throw Failures.refused(field, "must be at most " + DATA_BYTES_MAX + " bytes", requestId);
    }
}
