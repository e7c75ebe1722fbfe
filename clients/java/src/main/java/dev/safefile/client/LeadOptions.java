package dev.safefile.client;

import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;

/** Options of `lead`. It has no deadline. */
public final class LeadOptions {
    Consumer<LockOptions> lock = options -> {};
    Consumer<Optional<Trouble>> onTrouble;

    LeadOptions() {}

    /** How long a dead leader keeps the lead. Default: the server's own. */
    public LeadOptions ttl(Duration length) {
        return locking(options -> options.ttl(length));
    }

    /** The name that `leader` shows. Default: PROGRAM@HOST:PID. */
    public LeadOptions owner(String name) {
        return locking(options -> options.owner(name));
    }

    /** Labels that `leader` shows, such as the leader's address. No secrets. */
    public LeadOptions labels(Map<String, String> more) {
        return locking(options -> options.labels(more));
    }

    /** The volume. Default: that of the client. */
    public LeadOptions volume(String name) {
        return locking(options -> options.volume(name));
    }

    /**
     * Called when trouble begins or its reason changes, and with an empty value when it is over.
     * Default: trouble that lasts for 10 s goes to the System.Logger `dev.safefile`.
     */
    public LeadOptions onTrouble(Consumer<Optional<Trouble>> handler) {
        onTrouble = handler;
        return this;
    }

    private LeadOptions locking(Consumer<LockOptions> more) {
        lock = lock.andThen(more);
        return this;
    }
}
