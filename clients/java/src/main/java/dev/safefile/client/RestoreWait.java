package dev.safefile.client;

import dev.safefile.v1.Restore;
import dev.safefile.v1.RestoreProgress;
import dev.safefile.v1.RestoreState;
import dev.safefile.v1.WatchRestoreResponse;
import io.grpc.Status;
import java.util.List;
import java.util.Map;

/** The wait for the end of a restore, undo or import. */
record RestoreWait(SafefileClient client, String restoreId, RestoreListener listener) {
    Restore run() {
        Restore restore;
        try (Watch<WatchRestoreResponse> events = client.watchRestore(restoreId, "", true)) {
            events.forEach(this::report);
            restore = client.getRestore(restoreId);
        } catch (SafefileException failure) {
            // The outcome of the failed read would say that the job has changed nothing.
            throw failure.with(Outcome.UNKNOWN, Map.of("job_id", restoreId));
        }
        checkComplete(restore.getProgress());
        return restore;
    }

    private void report(WatchRestoreResponse event) {
        if (event.hasProgress()) {
            var progress = event.getProgress().toBuilder();
            // A replica up to version 0.4.0 does not send these.
            if (progress.getFilesProcessed() == 0) progress.setFilesProcessed(progress.getFilesDone());
            if (progress.getBytesProcessed() == 0) progress.setBytesProcessed(progress.getBytesDone());
            listener.onProgress(progress.build());
        }
        if (event.getItem().hasError() || !event.getItem().getNote().isEmpty()) listener.onItem(event.getItem());
    }

    private void checkComplete(RestoreProgress last) {
        if (last.getComplete()) return;
        if (last.hasIncompleteError()) throw SafefileException.of(last.getIncompleteError());
        String cause = causeByCounts(last);
        if (cause == null) return;
        String message =
                "The job is not complete (%s). `safefile jobs %s` shows what it has done.".formatted(cause, restoreId);
        var metadata = Map.of("job_id", restoreId, "cause", cause);
        var facts = new SafefileException.Facts("JOB_INCOMPLETE", null, metadata, List.of(), List.of(), null, null);
        throw new SafefileException(Status.Code.FAILED_PRECONDITION, message, facts, null);
    }

    /** A replica up to version 0.4.0 does not say whether a job is complete. Null when it is. */
    private static String causeByCounts(RestoreProgress last) {
        RestoreState state = last.getState();
        if (state == RestoreState.RESTORE_STATE_CANCELLED) return "cancelled";
        if (state != RestoreState.RESTORE_STATE_SUCCEEDED && state != RestoreState.RESTORE_STATE_PARTIALLY_FAILED) {
            return "failed";
        }
        if (last.getFilesFailed() > 0) return "paths_failed";
        if (last.getFilesLeft() > 0) return "paths_left";
        if (last.getHardLinksNotKept() > 0) return "hard_links_not_kept";
        return last.getFilesTotal() == 0 ? "nothing_selected" : null;
    }
}
