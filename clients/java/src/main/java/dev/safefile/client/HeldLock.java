package dev.safefile.client;

import dev.safefile.v1.ErrorReason;
import dev.safefile.v1.Lock;
import io.grpc.Context;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/**
 * A client lock that a thread renews until it is closed, which releases it.
 *
 * <p>Until then, a change that would otherwise wait for the lock uses it, if it is made by the thread that called
 * `hold` or in {@link #context}. So does a restore, an import or a tree job whose path the lock covers; such a job
 * fails if the lock ends first. A shared lock is never used. A thread of a pool must close the lock before it takes
 * another task.
 */
public final class HeldLock implements AutoCloseable {
    /** The pause after a failed renewal. Renewals are repeated until the lock expires. */
    private static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

    private final Locks locks;
    private final Clock clock;
    private final Lock lock;
    private final Duration ttl;
    private final Context.CancellableContext context = LockScopes.carrying(this).withCancellation();
    private final CountDownLatch ending = new CountDownLatch(1);
    private final Thread renewing;
    private volatile long endNanos;
    private volatile RuntimeException loss;

    /** `askedNanos` is when the last renewal was requested. The lock lasts for at least `ttl` from then on. */
    HeldLock(Locks locks, Clock clock, Lock lock, Duration ttl, long askedNanos) {
        this.locks = locks;
        this.clock = clock;
        this.lock = lock;
        this.ttl = ttl;
        this.endNanos = askedNanos + ttl.toNanos();
        // A daemon keeps no process alive: a program that holds a lock has other work to wait for.
        renewing = new Thread(this::renew, "safefile-lock-" + lock.getLockId());
        renewing.setDaemon(true);
        renewing.start();
    }

    /** The lock as it was when it was acquired. */
    public Lock lock() {
        return lock;
    }

    /** The option `lockId`, for a change of another thread or client. */
    public String lockId() {
        return lock.getLockId();
    }

    /** The fencing token of the first path. It rises with every exclusive holder. */
    public long fencingToken() {
        return lock.getTargetsCount() == 0 ? 0 : lock.getTargets(0).getFencingToken();
    }

    /** Why the lock is lost, or may be: LOCK_LOST, or why it could not be renewed in time. Empty while it is held. */
    public Optional<RuntimeException> loss() {
        if (loss == null && clock.nanos() - endNanos >= 0) lose(null);
        return Optional.ofNullable(loss);
    }

    /** Throws when the lock is lost, or may be. */
    public void check() {
        loss().ifPresent(found -> {
            throw found;
        });
    }

    /**
     * A context that gives the lock to any thread, as by `context().run(…)`. It is cancelled when the lock is lost, and
     * calls in it then end with CANCELLED.
     */
    public Context context() {
        return context;
    }

    /** Releases the lock. Returns false when it had ended before. */
    public boolean release() {
        if (ending.getCount() == 0) return false;
        // The last check of the clock. After the release the lock may expire without being lost.
        loss();
        // Works even if the thread was interrupted or its context cancelled.
        boolean interrupted = Thread.interrupted();
        Context before = Context.ROOT.attach();
        try {
            ending.countDown();
            LockScopes.prune();
            renewing.interrupt();
            renewing.join();
            return locks.release(lockId());
        } catch (InterruptedException interrupt) {
            interrupted = true;
            return false;
        } finally {
            Context.ROOT.detach(before);
            context.cancel(null);
            if (interrupted) Thread.currentThread().interrupt();
        }
    }

    /** A failed release does not turn successful work into an error: the lock expires by itself. */
    @Override
    public void close() {
        try {
            release();
        } catch (RuntimeException unreleased) {
            // The lock expires by itself.
        }
    }

    boolean isReleased() {
        return ending.getCount() == 0;
    }

    boolean isOf(OwnLocks client) {
        return locks.own() == client;
    }

    private void renew() {
        RuntimeException failure = null;
        long pauseNanos = ttl.toNanos() / 3;
        while (loss == null) {
            try {
                if (ending.await(Math.min(pauseNanos, endNanos - clock.nanos()), TimeUnit.NANOSECONDS)) return;
            } catch (InterruptedException released) {
                return;
            }
            long askedNanos = clock.nanos();
            Duration left = Duration.ofNanos(endNanos - askedNanos);
            if (left.isNegative() || left.isZero()) {
                lose(failure);
                return;
            }
            try {
                locks.renew(lockId(), ttl, options -> options.deadline(left));
                endNanos = askedNanos + ttl.toNanos();
                pauseNanos = ttl.toNanos() / 3;
            } catch (RuntimeException failed) {
                if (ending.getCount() == 0) return;
                // The next attempt may succeed, whatever the error was.
                failure = failed;
                if (failed instanceof SafefileException said && said.is(ErrorReason.ERROR_REASON_LOCK_LOST))
                    lose(failed);
                pauseNanos = RETRY_NANOS;
            }
        }
    }

    private synchronized void lose(RuntimeException why) {
        if (loss != null || ending.getCount() == 0) return;
        loss = why == null ? new IllegalStateException("the lock ran out before it was renewed") : why;
        context.cancel(loss);
    }
}
