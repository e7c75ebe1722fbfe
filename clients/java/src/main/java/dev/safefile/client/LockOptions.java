package dev.safefile.client;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.UUID;

/** Options of a lock. */
public final class LockOptions extends AbstractCallOptions<LockOptions> {
    Duration ttl;
    Duration lockWait;
    int priority;
    String requestId = UUID.randomUUID().toString();
    boolean isIdGiven;
    String owner = "";
    String session;
    final Map<String, String> labels = new LinkedHashMap<>();

    LockOptions() {}

    /** How long the lock lasts unless it is renewed. Default: the server's own. */
    public LockOptions ttl(Duration length) {
        ttl = length;
        return this;
    }

    /** How long to wait for the lock. Zero does not wait. Default: the server's own. */
    public LockOptions lockWait(Duration length) {
        lockWait = length;
        return this;
    }

    /** The order among waiting operations: -100 to 100, higher first. */
    public LockOptions priority(int value) {
        priority = value;
        return this;
    }

    /** Makes it safe to repeat the whole call. Default: a random UUID. */
    public LockOptions requestId(String id) {
        requestId = Failures.guard("request_id", id);
        isIdGiven = true;
        return this;
    }

    /** A name of the caller, shown to people who list locks. Default: PROGRAM@HOST:PID. */
    public LockOptions owner(String name) {
        owner = name;
        return this;
    }

    /**
     * The same for all locks that a program holds together, so that the service finds deadlocks between them. Default:
     * that of the innermost enclosing held lock, or else the request id.
     */
    public LockOptions session(String id) {
        session = id;
        return this;
    }

    /** Shown to people who list locks. No secrets. */
    public LockOptions labels(Map<String, String> more) {
        labels.putAll(more);
        return this;
    }
}
