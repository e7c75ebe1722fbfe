package dev.safefile.client;

import java.time.Duration;
import java.util.function.Consumer;

/** Options of an update. Its `deadline` is for all rounds together. Each round has its own request id and condition. */
public final class UpdateOptions extends AbstractCallOptions<UpdateOptions> {
    private static final int ATTEMPTS = 20;

    int attempts = ATTEMPTS;
    byte[] initial;
    Consumer<ReadOptions> read = options -> {};
    Consumer<WriteOptions> write = options -> {};

    UpdateOptions() {}

    /** What the function gets when the file is missing. The file is then created, also if it returns this unchanged. */
    public UpdateOptions initial(byte[] content) {
        initial = content.clone();
        return this;
    }

    /** The same in UTF-8. */
    public UpdateOptions initial(String text) {
        return initial(Update.bytesOf(text, "The initial text"));
    }

    /** How often the file is read and the function is called at most. Default 20. */
    public UpdateOptions attempts(int rounds) {
        if (rounds < 1) throw Failures.refused("attempts", "must be at least 1", null);
        attempts = rounds;
        return this;
    }

    /** See {@link ReadOptions#bytesMax}. */
    public UpdateOptions bytesMax(long bytes) {
        read = options -> options.bytesMax(bytes);
        return this;
    }

    /** See {@link WriteOptions#mode}. */
    public UpdateOptions mode(int bits) {
        return writing(options -> options.mode(bits));
    }

    /** See {@link AbstractChangeOptions#lockWait}. */
    public UpdateOptions lockWait(Duration length) {
        return writing(options -> options.lockWait(length));
    }

    /** See {@link AbstractChangeOptions#priority}. */
    public UpdateOptions priority(int value) {
        return writing(options -> options.priority(value));
    }

    /** See {@link AbstractChangeOptions#lockId}. */
    public UpdateOptions lockId(String id) {
        Failures.guard("lock_id", id);
        return writing(options -> options.lockId(id));
    }

    /** See {@link AbstractChangeOptions#label}. */
    public UpdateOptions label(String key, String value) {
        return writing(options -> options.label(key, value));
    }

    private UpdateOptions writing(Consumer<WriteOptions> more) {
        write = write.andThen(more);
        return this;
    }
}
