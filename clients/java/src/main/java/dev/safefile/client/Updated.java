package dev.safefile.client;

import dev.safefile.v1.FileInfo;
import dev.safefile.v1.MutationResult;
import java.util.Optional;

/**
 * What an update did.
 *
 * @param file the file after the update
 * @param result the write; empty when nothing was written
 */
public record Updated(FileInfo file, Optional<MutationResult> result) {
    /** False when the function returned the content of the file, so that nothing was written. */
    public boolean changed() {
        return result.isPresent();
    }
}
