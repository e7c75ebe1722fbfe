package dev.safefile.client;

import java.io.IOException;
import java.io.InputStream;
import java.time.Duration;

/** Joins the pieces of a source into chunks, on the caller's thread. */
final class ChunkReader {
    /** After this time a chunk ends with the next piece. The service would take a slow source for an idle one. */
    static final Duration LINGER = Duration.ofSeconds(1);

    private final InputStream in;
    private boolean hasEnded;

    ChunkReader(InputStream in) {
        this.in = in;
    }

    /** Reads up to `wanted` bytes. Returns 0 only after the end of the source. */
    int read(byte[] chunk, int wanted) throws IOException {
        Deadline due = Deadline.in(LINGER);
        int filled = 0;
        while (!hasEnded && filled < wanted && (filled == 0 || due.leftNanos() > 0)) {
            int length = in.read(chunk, filled, wanted - filled);
            if (length < 0) hasEnded = true;
            else filled += length;
        }
        return filled;
    }
}
