package dev.safefile.client;

import java.time.Instant;
import java.util.function.Consumer;

/** Options of a step of a transaction. */
public final class StepOptions {
    Condition condition = Condition.NONE;
    Condition target = Condition.NONE;
    Integer mode;
    Instant updateTime;
    byte[] sha256 = new byte[0];
    boolean overwrite;
    long revision;

    private StepOptions() {}

    static StepOptions of(Consumer<StepOptions> fill) {
        StepOptions options = new StepOptions();
        fill.accept(options);
        return options;
    }

    /** Commit the transaction only if this holds for the path. */
    public StepOptions condition(Condition value) {
        condition = value;
        return this;
    }

    /** Change the file only if it has exactly this etag. */
    public StepOptions etag(String value) {
        return condition(condition.andEtag(value));
    }

    /** Commit the transaction only if the file is at exactly this revision. 0 means that nothing is there. */
    public StepOptions ifRevision(long number) {
        return condition(condition.andRevision(number));
    }

    /** For a write: the permission bits, 0 to 0777. */
    public StepOptions mode(int bits) {
        mode = bits;
        return this;
    }

    /** For a write: the modification time to give the file. */
    public StepOptions updateTime(Instant time) {
        updateTime = time;
        return this;
    }

    /** For a patch: SHA-256 of the whole file after the edits. Any other result is refused. */
    public StepOptions sha256(byte[] digest) {
        sha256 = digest;
        return this;
    }

    /** For a move or copy: replace a file at the target. */
    public StepOptions overwrite(boolean value) {
        overwrite = value;
        return this;
    }

    /** For a move or copy: commit the transaction only if this holds for the target. */
    public StepOptions target(Condition value) {
        target = value;
        return this;
    }

    /** For a copy: the revision of the source. Default: the live file. */
    public StepOptions revision(long number) {
        revision = number;
        return this;
    }
}
