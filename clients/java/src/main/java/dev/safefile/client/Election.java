package dev.safefile.client;

import dev.safefile.v1.ErrorReason;
import dev.safefile.v1.HeldTarget;
import dev.safefile.v1.Lock;
import dev.safefile.v1.LockEntry;
import dev.safefile.v1.LockMode;
import java.text.Normalizer;
import java.util.List;
import java.util.Optional;

/** Leader election by the exclusive lock of the path `name`. */
record Election(SafefileClient client, String name) {
    /** How the work has ended. */
    private static final class Term<T> {
        T result;
        Throwable failure;
    }

    @SuppressWarnings("unchecked")
    <T, X extends Exception> T lead(Leader<T, X> work, LeadOptions given) throws X {
        while (true) {
            HeldLock held = campaign(given);
            Term<T> term;
            boolean isLost;
            try (held) {
                term = serve(held, work);
                isLost = held.loss().isPresent();
            }
            if (Failures.isCancelled()) throw Failures.cancelledBefore(null);
            if (term.failure instanceof Error error) throw error;
            if (isLost || isDeposed(held, term.failure)) continue;
            if (term.failure != null) throw (X) term.failure;
            return term.result;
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

    private HeldLock campaign(LeadOptions given) {
        Retry pauses = client.connection.retry();
        while (true) {
            try {
                return client.locks().hold(List.of(LockWish.of(name)), given.lock);
            } catch (SafefileException failure) {
                if (!Failures.isTransient(failure)) throw failure;
                if (failure.is(ErrorReason.ERROR_REASON_LOCK_TIMEOUT)) pauses.reset();
                pauses.pauseAfter(failure);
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

    /** Whether the work has learned of the loss before a renewal did. Streams and futures wrap that error. */
    private static boolean isDeposed(HeldLock closed, Throwable failure) {
        if (failure instanceof SafefileException said) {
            return Failures.isFenced(said)
                    && (!closed.isReleased()
                            || closed.lockId().equals(said.metadata().get("lock_id")));
        }
        return failure != null && isDeposed(closed, failure.getCause());
    }
}
