package dev.safefile.client;

import dev.safefile.v1.Restore;
import dev.safefile.v1.RestoreProgress;
import dev.safefile.v1.WatchRestoreResponse;
import io.grpc.Status;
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
        if (event.hasProgress()) listener.onProgress(event.getProgress());
        if (event.getItem().hasError() || !event.getItem().getNote().isEmpty()) listener.onItem(event.getItem());
    }

    private void checkComplete(RestoreProgress last) {
        if (last.getComplete()) return;
        if (last.hasIncompleteError()) throw SafefileException.of(last.getIncompleteError());
        String message = "The job has not ended. `safefile jobs %s` shows what it has done.".formatted(restoreId);
        throw Failures.own(Status.Code.INTERNAL, message, Map.of("job_id", restoreId), Outcome.UNKNOWN);
    }
}
