package dev.safefile.client;

import java.util.Optional;
import java.util.function.Consumer;

/** Options of `readFiles`, `readTree` and `follow`. A `deadline` is for one read, which has none by default. */
public final class StateOptions extends AbstractCallOptions<StateOptions> {
    boolean withoutContents;
    Consumer<Optional<Trouble>> onTrouble;

    StateOptions() {}

    /**
     * `follow` calls this when trouble begins or its reason changes, and with an empty value when it is over.
     * Default: trouble that lasts for 10 s goes to the System.Logger `dev.safefile`.
     */
    public StateOptions onTrouble(Consumer<Optional<Trouble>> handler) {
        onTrouble = handler;
        return this;
    }

    /** Describe the entries, and read no bytes. */
    public StateOptions withoutContents(boolean value) {
        withoutContents = value;
        return this;
    }
}
