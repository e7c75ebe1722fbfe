package dev.safefile.client;

/** Options of `readFiles`, `readTree` and `follow`. A `deadline` is for one read, which has none by default. */
public final class StateOptions extends AbstractCallOptions<StateOptions> {
    boolean withoutContents;

    StateOptions() {}

    /** Describe the entries, and read no bytes. */
    public StateOptions withoutContents(boolean value) {
        withoutContents = value;
        return this;
    }
}
