package dev.safefile.client;

import dev.safefile.v1.Precondition;
import java.util.Optional;

/**
 * What must be true of a path. Otherwise the call fails with PRECONDITION_FAILED. When both are given, both must hold.
 *
 * @param etag the file has exactly this etag; null means no check
 * @param ifRevision the file is at exactly this revision, and 0 means that nothing is there; null means no check
 */
public record Condition(String etag, Long ifRevision) {
    public static final Condition NONE = new Condition(null, null);

    public static Condition etag(String value) {
        return NONE.andEtag(value);
    }

    public static Condition revision(long value) {
        return NONE.andRevision(value);
    }

    public Condition andEtag(String value) {
        return new Condition(value, ifRevision);
    }

    public Condition andRevision(long value) {
        return new Condition(etag, value);
    }

    /** The condition as a message. Empty when nothing is to be checked. */
    Optional<Precondition> message() {
        if (etag == null && ifRevision == null) return Optional.empty();
        Precondition.Builder message = Precondition.newBuilder();
        if (etag != null) message.setEtag(Failures.guard("etag", etag));
        if (ifRevision != null) message.setIfRevision(ifRevision);
        return Optional.of(message.build());
    }
}
