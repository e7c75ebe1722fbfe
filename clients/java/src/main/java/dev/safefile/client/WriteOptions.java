package dev.safefile.client;

import java.time.Instant;

/** Options of a write or an append. */
public final class WriteOptions extends AbstractChangeOptions<WriteOptions> {
    Integer mode;
    Instant updateTime;
    boolean inPlace;

    WriteOptions() {}

    /** The permission bits, 0 to 0777. Default: those of the file, or else by the umask. */
    public WriteOptions mode(int bits) {
        mode = bits;
        return this;
    }

    /** The modification time to give the file, as `cp -p` does. An append refuses it. */
    public WriteOptions updateTime(Instant time) {
        updateTime = time;
        return this;
    }

    /**
     * Lets an append write only the new bytes, into the existing file, as a log needs. A program that reads the volume
     * directly may see their beginning before their end. The result says whether the file had to be replaced all the
     * same. A write always replaces its file.
     */
    public WriteOptions inPlace(boolean wanted) {
        inPlace = wanted;
        return this;
    }
}
