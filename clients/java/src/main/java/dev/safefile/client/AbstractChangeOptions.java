package dev.safefile.client;

import dev.safefile.v1.MutationOptions;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.UUID;

/**
 * Options of every change.
 *
 * @param <O> the type of the options
 */
public abstract class AbstractChangeOptions<O extends AbstractChangeOptions<O>> extends AbstractCallOptions<O> {
    String requestId;
    boolean validateOnly;
    Condition condition = Condition.NONE;
    Duration lockWait;
    int priority;
    String lockId = "";
    final Map<String, String> labels = new LinkedHashMap<>();

    AbstractChangeOptions() {}

    /** Makes it safe to repeat the whole call. Default: a new UUID. */
    public O requestId(String id) {
        requestId = Failures.guard("request_id", id);
        return self();
    }

    /** Check everything and change nothing. */
    public O validateOnly(boolean value) {
        validateOnly = value;
        return self();
    }

    /** Change the file only if it has exactly this etag. */
    public O etag(String value) {
        condition = condition.andEtag(value);
        return self();
    }

    /**
     * Change the file only if it is at exactly this revision. 0 means that nothing is there, or else ALREADY_EXISTS.
     */
    public O ifRevision(long revision) {
        condition = condition.andRevision(revision);
        return self();
    }

    /** How long to wait while another operation holds the path. Zero does not wait. Default: the server's own. */
    public O lockWait(Duration length) {
        lockWait = length;
        return self();
    }

    /** The order among waiting operations: -100 to 100, higher first. */
    public O priority(int value) {
        priority = value;
        return self();
    }

    /**
     * The client lock under which the change is made. The change fails with LOCK_LOST when the lock has ended. Default:
     * a {@link HeldLock} of the caller that covers the path.
     */
    public O lockId(String id) {
        lockId = Failures.guard("lock_id", id);
        return self();
    }

    /** Stored with the revision. No secrets. */
    public O label(String key, String value) {
        labels.put(key, value);
        return self();
    }

    /** Adds several labels. */
    public O labels(Map<String, String> more) {
        labels.putAll(more);
        return self();
    }

    /** The options as a message. The request id is chosen here, so all attempts of the call share it. */
    MutationOptions message() {
        if (requestId == null) requestId = newRequestId();
        MutationOptions.Builder message = MutationOptions.newBuilder()
                .setRequestId(requestId)
                .setValidateOnly(validateOnly)
                .setPriority(priority)
                .putAllLabels(labels)
                .setLockId(lockId);
        if (lockWait != null) message.setLockWait(Protos.duration(lockWait));
        condition.message().ifPresent(message::setPrecondition);
        return message.build();
    }

    /** A UUID of version 7. It begins with the time, by which a replica can tell that it is new. */
    private static String newRequestId() {
        UUID random = UUID.randomUUID();
        long high = System.currentTimeMillis() << 16 | 0x7000 | random.getMostSignificantBits() & 0xfff;
        return new UUID(high, random.getLeastSignificantBits()).toString();
    }
}
