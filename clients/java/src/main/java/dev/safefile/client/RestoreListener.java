package dev.safefile.client;

import dev.safefile.v1.RestoreItem;
import dev.safefile.v1.RestoreProgress;

/** Gets the events of a restore, undo or import, on the thread that waits for it. */
@FunctionalInterface
public interface RestoreListener {
    /** Called with each progress, also the last. For a bar, use `filesProcessed` or `bytesProcessed`. */
    void onProgress(RestoreProgress progress);

    /** Called for each path that has an error or a note, as all have that failed or were left alone. */
    default void onItem(RestoreItem item) {}
}
