package dev.safefile.client;

import java.time.Instant;

/** Options of a write or an append. */
public final class WriteOptions extends AbstractChangeOptions<WriteOptions> {
    Integer mode;
    Instant updateTime;

    WriteOptions() {}

    /** The permission bits, 0 to 0777. Default: those of the file, or 0644 for a new one. */
    public WriteOptions mode(int bits) {
        mode = bits;
        return this;
    }

    /** The modification time to give the file, as `cp -p` does. An append refuses it. */
    public WriteOptions updateTime(Instant time) {
        updateTime = time;
        return this;
    }
}
