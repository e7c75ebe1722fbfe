package dev.safefile.client;

import dev.safefile.v1.OverwritePolicy;
import dev.safefile.v1.StartRestoreRequest;
import java.time.Instant;
import java.util.Collection;
import java.util.Map;
import java.util.UUID;

/** Options of a restore. One of `asOf`, `asOfOperation` and `asOfSnapshot` is required. */
public final class RestoreOptions extends AbstractCallOptions<RestoreOptions> {
    final StartRestoreRequest.Builder request =
            StartRestoreRequest.newBuilder().setOverwritePolicy(OverwritePolicy.OVERWRITE_POLICY_ALWAYS);

    RestoreOptions() {}

    /** Go back to the state at this time. */
    public RestoreOptions asOf(Instant time) {
        request.setAsOfTime(Protos.timestamp(time));
        return this;
    }

    /** Go back to the state right after this operation. */
    public RestoreOptions asOfOperation(String operationId) {
        request.setAsOfOperation(operationId);
        return this;
    }

    /** Go back to the snapshot of this name. */
    public RestoreOptions asOfSnapshot(String name) {
        request.setAsOfSnapshot(name);
        return this;
    }

    /** Restore everything at and below the path. */
    public RestoreOptions tree(boolean value) {
        request.setTree(value);
        return this;
    }

    /** What to do with files that exist. Default: replace them. */
    public RestoreOptions overwrite(OverwritePolicy policy) {
        request.setOverwritePolicy(policy);
        return this;
    }

    /** Restore only files that match one of these patterns. */
    public RestoreOptions include(Collection<String> patterns) {
        request.addAllInclude(patterns);
        return this;
    }

    /** Leave out files that match one of these patterns. */
    public RestoreOptions exclude(Collection<String> patterns) {
        request.addAllExclude(patterns);
        return this;
    }

    /** Delete files that did not exist then. */
    public RestoreOptions deleteExtra(boolean value) {
        request.setDeleteExtra(value);
        return this;
    }

    /** Give the files the modification times that they had. */
    public RestoreOptions keepTimes(boolean value) {
        request.setKeepTimes(value);
        return this;
    }

    /** Let other callers change the tree meanwhile. Files that they change are left alone and reported. */
    public RestoreOptions allowWriters(boolean value) {
        request.setAllowWriters(value);
        return this;
    }

    /** If the restore does not fit otherwise, drop for good what other programs wrote after the point. */
    public RestoreOptions makeRoom(boolean value) {
        request.setMakeRoom(value);
        return this;
    }

    /**
     * For `startPlan`, after the caller has saved the plan's dropped contents: the live files that it could not read
     * with their listed etag. The job does not drop these.
     */
    public RestoreOptions unsavedPaths(Collection<String> paths) {
        request.setMakeRoom(true).addAllUnsavedPaths(paths);
        return this;
    }

    /** Act under this lock of the caller. The job fails if the lock ends before it does. */
    public RestoreOptions lockId(String id) {
        request.setLockId(Failures.guard("lock_id", id));
        return this;
    }

    /** Restore to this path and leave the original one alone. */
    public RestoreOptions targetPath(String path) {
        request.setTargetPath(path);
        return this;
    }

    /** Change nothing; the events say what would be done. */
    public RestoreOptions dryRun(boolean value) {
        request.setDryRun(value);
        return this;
    }

    /** Makes it safe to repeat the whole call. Default: a random UUID. */
    public RestoreOptions requestId(String id) {
        request.setRequestId(Failures.guard("request_id", id));
        return this;
    }

    /** The order among waiting operations: -100 to 100, higher first. */
    public RestoreOptions priority(int value) {
        request.setPriority(value);
        return this;
    }

    /** Stored with the revisions. No secrets. */
    public RestoreOptions labels(Map<String, String> labels) {
        request.putAllLabels(labels);
        return this;
    }

    StartRestoreRequest message(String path, String volumeName) {
        if (request.getRequestId().isEmpty())
            request.setRequestId(UUID.randomUUID().toString());
        return request.setPath(path).setVolume(volumeName).build();
    }
}
