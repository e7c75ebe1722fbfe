package dev.safefile.client;

import java.time.Duration;

/**
 * Options of every call. A lambda fills them in: {@code client.write("a", bytes, options ->
 * options.ifRevision(0).label("by", "deploy"))}.
 *
 * @param <O> the type of the options, so that setters can be chained
 */
public abstract class AbstractCallOptions<O extends AbstractCallOptions<O>> {
    String volume;
    Duration deadline;
    /** The call belongs to a loop, which repeats it by itself so that it sees each failure. */
    boolean isOnce;

    AbstractCallOptions() {}

    /** The volume. Default: that of the client. */
    public O volume(String name) {
        volume = name;
        return self();
    }

    /**
     * How long the call may take, repeats included. For an upload or import: how long the answer may take after the
     * last byte, plus 1 s for each MB.
     */
    public O deadline(Duration length) {
        deadline = length;
        return self();
    }

    @SuppressWarnings("unchecked")
    final O self() {
        return (O) this;
    }
}
