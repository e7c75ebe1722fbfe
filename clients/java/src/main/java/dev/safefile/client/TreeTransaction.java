package dev.safefile.client;

import com.google.protobuf.ByteString;
import dev.safefile.v1.TransactionMove;
import dev.safefile.v1.TreeCopy;
import dev.safefile.v1.TreeDelete;
import dev.safefile.v1.TreeDirectory;
import dev.safefile.v1.TreeLink;
import dev.safefile.v1.TreeOperation;
import dev.safefile.v1.TreeWrite;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/**
 * Collects the steps of a large transaction. Only one step may change a path. Conditions are about the paths as they
 * were before the transaction.
 */
public final class TreeTransaction {
    /** The most paths of one large transaction. */
    public static final int PATHS_MAX = 250_000;

    /** An operation and, for a write, its content. */
    record Step(TreeOperation operation, UploadSource content) {}

    final List<Step> steps = new ArrayList<>();

    TreeTransaction() {}

    /**
     * Creates or replaces a file, from a source that can be read again. Without `measured` the content is read once
     * more before it is sent.
     */
    public TreeTransaction write(String path, UploadSource content) {
        return write(path, content, given -> {});
    }

    public TreeTransaction write(String path, UploadSource content, Consumer<TreeStepOptions> fill) {
        TreeStepOptions given = Calls.filled(new TreeStepOptions(), fill);
        if (!content.isReplayable())
            throw new IllegalArgumentException("the content of " + path + " cannot be read again");
        TreeWrite.Builder write =
                TreeWrite.newBuilder().setSizeBytes(given.sizeBytes).setSha256(given.sha256);
        write.setDeltaBasePath(given.deltaBasePath);
        if (given.mode != null) write.setMode(given.mode);
        else content.mode().ifPresent(bits -> write.setMode(bits).setKeepRights(true));
        if (given.updateTime != null) write.setUpdateTime(Protos.timestamp(given.updateTime));
        return add(path, given, TreeOperation.newBuilder().setWrite(write), content);
    }

    /** Deletes a file, link or directory. Without `recursive`, other steps must remove or move all its entries. */
    public TreeTransaction remove(String path) {
        return remove(path, given -> {});
    }

    public TreeTransaction remove(String path, Consumer<TreeStepOptions> fill) {
        TreeStepOptions given = Calls.filled(new TreeStepOptions(), fill);
        return add(
                path,
                given,
                TreeOperation.newBuilder().setDelete(TreeDelete.newBuilder().setRecursive(given.recursive)),
                null);
    }

    /** Makes a directory unless it exists, and gives it the `mode`. */
    public TreeTransaction makeDirectory(String path) {
        return makeDirectory(path, given -> {});
    }

    public TreeTransaction makeDirectory(String path, Consumer<TreeStepOptions> fill) {
        TreeStepOptions given = Calls.filled(new TreeStepOptions(), fill);
        TreeDirectory.Builder directory = TreeDirectory.newBuilder();
        if (given.mode != null) directory.setMode(given.mode);
        return add(path, given, TreeOperation.newBuilder().setDirectory(directory), null);
    }

    /** Makes a symbolic link. */
    public TreeTransaction link(String path, String target) {
        return link(path, target, given -> {});
    }

    public TreeTransaction link(String path, String target, Consumer<TreeStepOptions> fill) {
        return link(path, target.getBytes(StandardCharsets.UTF_8), fill);
    }

    /** The same, for a target that need not be UTF-8. */
    public TreeTransaction link(String path, byte[] target, Consumer<TreeStepOptions> fill) {
        TreeStepOptions given = Calls.filled(new TreeStepOptions(), fill);
        TreeLink.Builder link = TreeLink.newBuilder().setTarget(ByteString.copyFrom(target));
        if (given.updateTime != null) link.setUpdateTime(Protos.timestamp(given.updateTime));
        return add(path, given, TreeOperation.newBuilder().setLink(link), null);
    }

    /** Moves a file, a link, or a directory with all that is in it. */
    public TreeTransaction move(String path, String target) {
        return move(path, target, given -> {});
    }

    public TreeTransaction move(String path, String target, Consumer<TreeStepOptions> fill) {
        TreeStepOptions given = Calls.filled(new TreeStepOptions(), fill);
        TransactionMove.Builder move =
                TransactionMove.newBuilder().setTargetPath(target).setOverwrite(given.overwrite);
        given.target.message().ifPresent(move::setTargetPrecondition);
        return add(path, given, TreeOperation.newBuilder().setMove(move), null);
    }

    /** Copies a file, a link, or a directory with all that is in it. */
    public TreeTransaction copy(String path, String target) {
        return copy(path, target, given -> {});
    }

    public TreeTransaction copy(String path, String target, Consumer<TreeStepOptions> fill) {
        TreeStepOptions given = Calls.filled(new TreeStepOptions(), fill);
        TreeCopy.Builder copy = TreeCopy.newBuilder()
                .setTargetPath(target)
                .setOverwrite(given.overwrite)
                .setRevision(given.revision);
        given.target.message().ifPresent(copy::setTargetPrecondition);
        if (given.mode != null) copy.setMode(given.mode);
        if (given.updateTime != null) copy.setUpdateTime(Protos.timestamp(given.updateTime));
        return add(path, given, TreeOperation.newBuilder().setCopy(copy), null);
    }

    /** Changes attributes of a file. */
    public TreeTransaction attributes(String path, Consumer<Attributes> attributes) {
        return attributes(path, attributes, given -> {});
    }

    public TreeTransaction attributes(String path, Consumer<Attributes> attributes, Consumer<TreeStepOptions> fill) {
        TreeStepOptions given = Calls.filled(new TreeStepOptions(), fill);
        return add(
                path,
                given,
                TreeOperation.newBuilder()
                        .setAttributes(
                                Calls.filled(new Attributes(), attributes).message()),
                null);
    }

    /** Changes nothing. The transaction commits only if the condition holds. */
    public TreeTransaction check(String path, Condition condition) {
        return add(path, new TreeStepOptions().condition(condition), TreeOperation.newBuilder(), null);
    }

    private TreeTransaction add(String path, TreeStepOptions given, TreeOperation.Builder step, UploadSource content) {
        given.condition.message().ifPresent(step::setPrecondition);
        steps.add(new Step(step.setPath(path).setReplaceType(given.replaceType).build(), content));
        return this;
    }
}
