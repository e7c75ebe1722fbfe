package dev.safefile.client;

import dev.safefile.v1.ErrorReason;
import io.grpc.Status;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.NoSuchFileException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** A failed call: why it failed, and what became of the file. */
public final class SafefileException extends RuntimeException {
    private static final long serialVersionUID = 1L;
    private static final String REASON_PREFIX = "ERROR_REASON_";

    /** A field of the request that was refused. */
    public record FieldViolation(String field, String description) {}

    /** A condition that does not hold. */
    public record ConditionViolation(String type, String subject, String description) {}

    /** What was not found, or was in the way. */
    public record Resource(String type, String name) {}

    private final Status.Code code;
    private final transient Facts facts;

    SafefileException(Status.Code code, String message, Facts facts, Throwable cause) {
        super(message, cause);
        this.code = code;
        this.facts = facts;
    }

    /** The details of an error. Those that an error may lack can be null. */
    record Facts(
            String reason,
            Outcome outcome,
            Map<String, String> metadata,
            List<FieldViolation> fieldViolations,
            List<ConditionViolation> conditionViolations,
            Resource resource,
            Duration retryAfter) {
        static final Facts NONE = new Facts(null, null, Map.of(), List.of(), List.of(), null, null);

        Facts with(Outcome newOutcome, Map<String, String> more) {
            Map<String, String> all = new HashMap<>(more);
            all.putAll(metadata);
            return new Facts(
                    reason, newOutcome, Map.copyOf(all), fieldViolations, conditionViolations, resource, retryAfter);
        }
    }

    /** The gRPC status code. */
    public Status.Code code() {
        return code;
    }

    /**
     * The name of an ErrorReason without its prefix, as "LOCK_FENCED". Empty when the error does not come from the
     * service itself. A newer server may send other reasons.
     */
    public Optional<String> reason() {
        return Optional.ofNullable(facts.reason);
    }

    /** Whether the service gave this reason. */
    public boolean is(ErrorReason reason) {
        return reason.name().equals(REASON_PREFIX + facts.reason);
    }

    /**
     * What became of the file. Present for every failed change; a failed read may lack it. When it is UNKNOWN, repeat
     * the call with the same {@link #requestId()}: the answer is the outcome.
     */
    public Optional<Outcome> outcome() {
        return Optional.ofNullable(facts.outcome);
    }

    /** The stage that failed, for example "lock". Empty when no stage ran. */
    public Optional<String> stage() {
        return Optional.ofNullable(facts.metadata.get("stage"));
    }

    /** The values in the message, as text, under the keys that errors.proto lists. */
    public Map<String, String> metadata() {
        return facts.metadata;
    }

    /** The id with which a failed change can be repeated. */
    public Optional<String> requestId() {
        return Optional.ofNullable(facts.metadata.get("request_id"));
    }

    public List<FieldViolation> fieldViolations() {
        return facts.fieldViolations;
    }

    public List<ConditionViolation> conditionViolations() {
        return facts.conditionViolations;
    }

    public Optional<Resource> resource() {
        return Optional.ofNullable(facts.resource);
    }

    /** How long to wait before a repeat, when the server says so. */
    public Optional<Duration> retryAfter() {
        return Optional.ofNullable(facts.retryAfter);
    }

    /**
     * The exception that java.nio.file would throw, with this one as its cause: NoSuchFileException,
     * FileAlreadyExistsException, DirectoryNotEmptyException, AccessDeniedException, InterruptedIOException for a
     * cancelled call, or else a plain IOException. An unknown volume, revision or snapshot is no NoSuchFileException.
     */
    public IOException toIOException() {
        String path = metadata().get("path");
        IOException found;
        if (is(ErrorReason.ERROR_REASON_PATH_NOT_FOUND)) found = new NoSuchFileException(path, null, getMessage());
        else if (is(ErrorReason.ERROR_REASON_ALREADY_EXISTS))
            found = new FileAlreadyExistsException(path, null, getMessage());
        else if (is(ErrorReason.ERROR_REASON_DIRECTORY_NOT_EMPTY)) found = new DirectoryNotEmptyException(path);
        else if (code == Status.Code.PERMISSION_DENIED || code == Status.Code.UNAUTHENTICATED) {
            found = new AccessDeniedException(path, null, getMessage());
        } else
            found = code == Status.Code.CANCELLED
                    ? new InterruptedIOException(getMessage())
                    : new IOException(getMessage());
        found.initCause(this);
        return found;
    }

    /** Converts an error that came inside a message, as in RestoreItem. */
    public static SafefileException of(com.google.rpc.Status status) {
        Status.Code code = Status.fromCodeValue(status.getCode()).getCode();
        return new SafefileException(code, status.getMessage(), ErrorDetails.of(status), null);
    }

    /** A copy with another outcome, and with metadata for the keys that it lacks. */
    SafefileException with(Outcome outcome, Map<String, String> metadata) {
        return copy(getMessage(), facts.with(outcome, metadata), getCause());
    }

    /** A copy with more in its message and metadata. */
    SafefileException adding(String sentences, Map<String, String> metadata) {
        return copy(getMessage() + " " + sentences, facts.with(facts.outcome, metadata), getCause());
    }

    /** A copy with another cause. */
    SafefileException causedBy(Throwable cause) {
        return copy(getMessage(), facts, cause);
    }

    private SafefileException copy(String message, Facts said, Throwable cause) {
        SafefileException copy = new SafefileException(code, message, said, cause);
        copy.setStackTrace(getStackTrace());
        return copy;
    }
}
