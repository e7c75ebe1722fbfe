package dev.safefile.client;

import dev.safefile.v1.ErrorReason;
import dev.safefile.v1.HeldTarget;
import dev.safefile.v1.Lock;
import dev.safefile.v1.LockEntry;
import dev.safefile.v1.LockMode;
import io.grpc.Status;
import java.io.InterruptedIOException;
import java.nio.channels.ClosedByInterruptException;
import java.text.Normalizer;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.stream.Stream;

/** Leader election by the exclusive lock of the path `name`. */
record Election(SafefileClient client, String name) {
    /** The causes of an error may form a cycle. */
    private static final int CAUSES_MAX = 32;

    /** How the work has ended. */
    private static final class Term<T> {
        T result;
        Throwable failure;
    }

    @SuppressWarnings("unchecked")
    <T, X extends Exception> T lead(Leader<T, X> work, LeadOptions given) throws X {
        Loop loop = new Loop(client.connection, new TroubleReporter("lead of \"" + name + "\"", given.onTrouble));
        while (true) {
            HeldLock held = campaign(given, loop);
            Term<T> term;
            SafefileException loss;
            try (held) {
                loop.recovered();
                client.connection.locks.leads.put(held.lockId(), held);
                try {
                    term = serve(held, work);
                } finally {
                    // Before the release, which would fail the changes that still got the lock.
                    client.connection.locks.leads.remove(held.lockId());
                }
                loss = (SafefileException) held.loss().orElse(null);
            } finally {
                if (client.connection.isClosing) client.locks().releaseAfterClose(held.lockId());
            }
            if (term.failure instanceof Error error) throw error;
            SafefileException said = serviceErrorIn(term.failure);
            boolean isDeposed = said != null && isDeposed(held, said);
            boolean isTold = term.failure == null || isCancellation(term.failure);
            if (Failures.isCancelled() || client.connection.isClosing) {
                if (isTold || (isDeposed && client.connection.isClosing)) throw Failures.cancelledBefore(null);
                throw (X) term.failure;
            }
            if (isDeposed || (said != null && isOutage(said))) loop.after(said, true);
            else if (loss != null) {
                if (!isTold) loop.reporter.workFailed(term.failure);
                loop.after(loss, true);
            } else if (term.failure != null) throw (X) term.failure;
            else return term.result;
        }
    }

    Optional<Lock> leader(CallOptions given) {
        var entries = client.locks().list(options -> options.path(name)
                .clientLocksOnly(true)
                .volume(given.volume)
                .deadline(given.deadline));
        for (LockEntry entry : entries) {
            if (entry.getLock().getTargetsList().stream().anyMatch(this::leads)) return Optional.of(entry.getLock());
        }
        return Optional.empty();
    }

    private boolean leads(HeldTarget held) {
        return held.getTarget().getMode() != LockMode.LOCK_MODE_SHARED
                && held.getTarget().getPath().equals(Normalizer.normalize(name, Normalizer.Form.NFC));
    }

    private HeldLock campaign(LeadOptions given, Loop loop) {
        while (true) {
            boolean waits = loop.isRunning && !loop.isFailing;
            try {
                return client.locks().hold(List.of(LockWish.of(name)), given.lock.andThen(options -> {
                    options.isOnce = true;
                    // A request that does not wait shows at once whether the service accepts it.
                    if (!waits) options.lockWait(Duration.ZERO);
                }));
            } catch (SafefileException failure) {
                if (failure.is(ErrorReason.ERROR_REASON_LOCK_TIMEOUT)) {
                    loop.recovered();
                    if (waits) client.connection.retry().pauseAfter(failure);
                } else loop.after(failure, false);
            }
        }
    }

    /** On the caller's thread, the interrupt for a lost lead could not be told from one that cancels. */
    private <T> Term<T> serve(HeldLock held, Leader<T, ?> work) {
        Term<T> term = new Term<>();
        Runnable task = held.context().wrap(() -> {
            try {
                term.result = work.lead(held);
            } catch (Throwable failure) {
                term.failure = failure;
            }
        });
        Thread thread = new Thread(io.opentelemetry.context.Context.current().wrap(task), "safefile-lead-" + name);
        thread.start();
        held.context().addListener(ended -> thread.interrupt(), Runnable::run);
        boolean isInterrupted = false;
        while (thread.isAlive()) {
            try {
                thread.join();
            } catch (InterruptedException cancelled) {
                isInterrupted = true;
                thread.interrupt();
            }
        }
        if (isInterrupted) Thread.currentThread().interrupt();
        return term;
    }

    /** Whether the work has learned of the loss before a renewal did. */
    private static boolean isDeposed(HeldLock closed, SafefileException said) {
        return Failures.isFenced(said)
                && (!closed.isReleased()
                        || closed.lockId().equals(said.metadata().get("lock_id")));
    }

    /** Whether a call has failed because the service, or the issuer of its token, is away. */
    private static boolean isOutage(SafefileException said) {
        return switch (said.code()) {
            case UNAVAILABLE, UNAUTHENTICATED -> true;
            case DEADLINE_EXCEEDED -> !said.is(ErrorReason.ERROR_REASON_LOCK_TIMEOUT);
            default -> false;
        };
    }

    private static boolean isCancellation(Throwable failure) {
        // A wrapper without a message of its own, as streams and futures make it, says no more than its cause.
        Throwable cause = failure.getCause();
        if (cause != null && cause.toString().equals(failure.getMessage())) return isCancellation(cause);
        // A timeout of a socket is a subclass of InterruptedIOException.
        return failure instanceof InterruptedException
                || failure.getClass() == InterruptedIOException.class
                || failure instanceof ClosedByInterruptException
                || failure instanceof CancellationException
                || (failure instanceof SafefileException said && said.code() == Status.Code.CANCELLED);
    }

    /** Null when there is none. Streams and futures wrap the errors of the service. */
    private static SafefileException serviceErrorIn(Throwable failure) {
        return (SafefileException) Stream.iterate(failure, Objects::nonNull, Throwable::getCause)
                .limit(CAUSES_MAX)
                .filter(SafefileException.class::isInstance)
                .findFirst()
                .orElse(null);
    }
}
