package dev.safefile.client;

import dev.safefile.v1.ErrorReason;
import io.grpc.Context;
import io.grpc.Metadata;
import io.grpc.Status;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** Makes the errors for the caller. Adds the outcome of a change where the service gave none. */
final class Failures {
    /**
     * These reasons leave the outcome open. Every other one means an unchanged file, unless the error says otherwise.
     */
    private static final Set<String> OUTCOME_OPEN = Set.of("OUTCOME_UNKNOWN", "INTERNAL");

    private static final String CANCELLED = "The call was cancelled.";

    private Failures() {}

    /** The error of a call that changes nothing. */
    static SafefileException of(Status status, Metadata trailers) {
        SafefileException found = ErrorDetails.of(status, trailers);
        boolean ours = status.getCode() == Status.Code.CANCELLED
                && (Thread.currentThread().isInterrupted() || Context.current().isCancelled());
        if (!ours && !isLoss(status.getCause())) return found;
        return cancellation(status.getCause());
    }

    /**
     * The error of a change. Where the service gave no outcome, a change that was never sent, that the server does not
     * know, or whose caller it does not know, is NOT_COMMITTED; any other gets the outcome `unanswered`. `requestId` is
     * null for a call that changes nothing.
     */
    static SafefileException of(Status status, Metadata trailers, String requestId, boolean sent, Outcome unanswered) {
        SafefileException found = of(status, trailers);
        if (requestId == null) return found;
        boolean said = isAnswer(found) && !OUTCOME_OPEN.contains(found.reason().get());
        boolean unknown =
                status.getCode() == Status.Code.UNIMPLEMENTED || status.getCode() == Status.Code.UNAUTHENTICATED;
        boolean refused = said || !sent || unknown;
        // The refused answer of an older replica may have been the result, even before the last message of an upload.
        Outcome open = status.getCode() == Status.Code.FAILED_PRECONDITION ? Outcome.UNKNOWN : unanswered;
        Outcome outcome = found.outcome().orElse(refused ? Outcome.NOT_COMMITTED : open);
        return found.with(outcome, Map.of("request_id", requestId));
    }

    /** The error of a change that the caller cancelled before anything was sent. */
    static SafefileException cancelledBefore(String requestId) {
        Throwable cause = Context.current().cancellationCause();
        SafefileException error = cancellation(cause);
        return requestId == null ? error : error.with(Outcome.NOT_COMMITTED, Map.of("request_id", requestId));
    }

    /** The error of a call that the caller cancelled in the pause after `last`, whose outcome still holds. */
    static SafefileException cancelled(SafefileException last, Throwable cause) {
        if (cause != null) last.addSuppressed(cause);
        SafefileException error = cancellation(isLoss(cause) ? cause : last);
        return error.with(
                last.outcome().orElse(null),
                last.requestId().map(id -> Map.of("request_id", id)).orElse(Map.of()));
    }

    /** The error of a call that is not repeated after `last`, because its client was closed. */
    static SafefileException closed(SafefileException last) {
        return own(
                        Status.Code.CANCELLED,
                        "The client was closed.",
                        last.metadata(),
                        last.outcome().orElse(null))
                .causedBy(last);
    }

    /** Whether an error may pass by itself. UNAUTHENTICATED has no reason when the token function has failed. */
    static boolean mayPass(SafefileException failure) {
        return isTransient(failure)
                || (failure.code() == Status.Code.UNAUTHENTICATED
                        && failure.reason().isEmpty());
    }

    /** Whether the service is away or busy. */
    static boolean isTransient(SafefileException failure) {
        return switch (failure.code()) {
            case UNAVAILABLE, DEADLINE_EXCEEDED, RESOURCE_EXHAUSTED -> true;
            case ABORTED -> !failure.is(ErrorReason.ERROR_REASON_LOCK_DEADLOCK);
            default -> false;
        };
    }

    /** Whether a change was stopped because one of its locks has ended. */
    static boolean isFenced(SafefileException failure) {
        return isLoss(failure) || failure.is(ErrorReason.ERROR_REASON_LOCK_FENCED);
    }

    /** CANCELLED, or LOCK_LOST when the loss of a lock has cancelled the call's context. */
    private static SafefileException cancellation(Throwable cause) {
        if (isLoss(cause))
            return ((SafefileException) cause).with(null, Map.of()).causedBy(cause);
        return new SafefileException(Status.Code.CANCELLED, CANCELLED, SafefileException.Facts.NONE, cause);
    }

    /** Whether the service gave the reason for this call. A call that a lost lock has cancelled may have committed. */
    static boolean isAnswer(SafefileException failure) {
        return failure.reason().isPresent() && !isLoss(failure.getCause());
    }

    static boolean isLoss(Throwable failure) {
        return failure instanceof SafefileException said && said.is(ErrorReason.ERROR_REASON_LOCK_LOST);
    }

    /** The error of a lock that the client itself finds lost. `cause` is the last failed renewal, or null. */
    static SafefileException lockLost(String lockId, String problem, Throwable cause) {
        String message = "The lock " + lockId + " " + problem + ", so another program may hold it. "
                + "Acquire a new lock, and read the files again."
                + (cause == null ? "" : " The last renewal failed: " + cause.getMessage());
        var facts = new SafefileException.Facts(
                "LOCK_LOST", null, Map.of("lock_id", lockId), List.of(), List.of(), null, null);
        return new SafefileException(Status.Code.ABORTED, message, facts, cause);
    }

    static SafefileException own(Status.Code code, String message, Map<String, String> metadata, Outcome outcome) {
        return new SafefileException(code, message, SafefileException.Facts.NONE.with(outcome, metadata), null);
    }

    /** The error with which the service would refuse the request. Nothing was sent. */
    static SafefileException refused(String field, String problem, String requestId) {
        SafefileException.Facts facts = new SafefileException.Facts(
                "ARGUMENT_INVALID",
                Outcome.NOT_COMMITTED,
                requestId == null
                        ? Map.of("field", field, "problem", problem)
                        : Map.of("field", field, "problem", problem, "request_id", requestId),
                List.of(new SafefileException.FieldViolation(field, problem)),
                List.of(),
                null,
                null);
        String message = field + " " + problem + ". Nothing was changed.";
        return new SafefileException(Status.Code.INVALID_ARGUMENT, message, facts, null);
    }

    /**
     * Returns an option that guards a change. On the wire an empty text means no guard, so it is refused: it usually
     * comes from a variable that was not set.
     */
    static String guard(String field, String value) {
        if ("".equals(value)) throw refused(field, "must not be empty: give a value, or leave the option out", null);
        return value;
    }

    /** Whether the caller has cancelled the call, by an interrupt or by its context. */
    static boolean isCancelled() {
        return Thread.currentThread().isInterrupted() || Context.current().isCancelled();
    }
}
