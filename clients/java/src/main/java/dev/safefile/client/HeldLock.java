package dev.safefile.client;

import dev.safefile.v1.Lock;
import io.grpc.Context;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;

/**
 * A client lock that a thread renews until it is closed, which releases it.
 *
 * <p>The lock fences each change, whatever its path, that is made through its client by the thread that called `hold`,
 * by the {@link AsyncClient} calls of that thread, or in {@link #context}: after its loss they fail with LOCK_LOST. It
 * fences the start of a job, too. Once it is lost, and until it is closed, the changes of other threads through its
 * client fail as well. A thread of a pool must close the lock before it takes another task.
 */
public final class HeldLock implements AutoCloseable {
    /** The pause after a failed renewal. Renewals are repeated until the lock expires. */
    private static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(200);
    /** The least limit of one attempt to renew. A silent replica behind a proxy must not use up the lock's time. */
    private static final long ATTEMPT_NANOS = TimeUnit.SECONDS.toNanos(5);
    /** Orders the opening and closing of all held locks. */
    private static final AtomicLong SEQUENCE = new AtomicLong();

    final long openSequence = SEQUENCE.incrementAndGet();
    final String session;

    private final Locks locks;
    private final Clock clock;
    private final Lock lock;
    private final Duration ttl;
    private final long fencingToken;
    private final Context.CancellableContext context = LockScopes.carrying(this).withCancellation();
    private final CountDownLatch ending = new CountDownLatch(1);
    private final Thread renewing;
    private volatile long endNanos;
    private volatile RuntimeException loss;
    private volatile RuntimeException renewalFailure;
    private volatile long closeSequence = Long.MAX_VALUE;

    /** `askedNanos` is when the last renewal was requested. The lock lasts for at least `ttl` from then on. */
    HeldLock(Locks locks, Clock clock, Lock lock, Duration ttl, long askedNanos, String session, long fencingToken) {
        this.session = session;
        this.fencingToken = fencingToken;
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

    /** The fencing token of the exclusive paths, which all have the same. It rises with every exclusive holder. */
    public long fencingToken() {
        return fencingToken;
    }

    /** A SafefileException with LOCK_LOST when the lock is lost, or may be. Empty while it is held. */
    public Optional<RuntimeException> loss() {
        if (loss == null && clock.nanos() - endNanos >= 0) {
            lose(Failures.lockLost(lockId(), "ran out before it was renewed", renewalFailure));
        }
        return Optional.ofNullable(loss);
    }

    /** Throws when the lock is lost, or may be. */
    public void check() {
        loss().ifPresent(found -> {
            throw found;
        });
    }

    /**
     * A context that gives the lock to any thread, as by `context().run(…)`. It is cancelled when the lock ends. Calls
     * in it then fail with LOCK_LOST, or with CANCELLED after an orderly release.
     */
    public Context context() {
        return context;
    }

    /** Releases the lock. Returns false when it had ended before. */
    public boolean release() {
        return release(options -> options.deadline(Locks.RELEASE_MAX));
    }

    boolean release(Consumer<CallOptions> options) {
        synchronized (this) {
            // The last check of the clock. After the release the lock may expire without being lost.
            loss();
            if (isClosed()) return false;
            closeSequence = SEQUENCE.incrementAndGet();
            ending.countDown();
        }
        // Works even if the thread was interrupted or its context cancelled.
        boolean interrupted = Thread.interrupted();
        Context before = Context.ROOT.attach();
        try {
            LockScopes.prune();
            renewing.interrupt();
            renewing.join();
            boolean wasHeld = locks.sendRelease(lockId(), options);
            if (!wasHeld && loss == null) loss = Failures.lockLost(lockId(), "had ended before its release", null);
            return wasHeld;
        } catch (InterruptedException interrupt) {
            interrupted = true;
            return false;
        } finally {
            Context.ROOT.detach(before);
            locks.forget(this);
            context.cancel(loss);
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

    /** The lock is not released, because its holder may still be at work. */
    void clientClosed() {
        lose(Failures.lockLost(lockId(), "is not renewed by a closed client", null));
        renewing.interrupt();
    }

    /** Whether the lock was released in order. */
    boolean isReleased() {
        return isClosed() && loss == null;
    }

    /** Whether the same client took this lock after the block of the other one had ended. */
    boolean succeeds(HeldLock other) {
        return locks == other.locks && openSequence > other.closeSequence;
    }

    boolean isClosed() {
        return ending.getCount() == 0;
    }

    boolean isOf(OwnLocks client) {
        return locks.own() == client;
    }

    private void renew() {
        long pauseNanos = ttl.toNanos() / 3;
        while (loss == null) {
            try {
                if (ending.await(Math.min(pauseNanos, endNanos - clock.nanos()), TimeUnit.NANOSECONDS)) return;
            } catch (InterruptedException released) {
                return;
            }
            long askedNanos = clock.nanos();
            if (loss().isPresent()) return;
            long attemptNanos = Math.min(endNanos - askedNanos, Math.max(ATTEMPT_NANOS, ttl.toNanos() / 6));
            try {
                locks.renew(lockId(), ttl, options -> options.deadline(Duration.ofNanos(attemptNanos)));
                renewalFailure = null;
                endNanos = askedNanos + ttl.toNanos();
                pauseNanos = ttl.toNanos() / 3;
            } catch (RuntimeException failed) {
                if (ending.getCount() == 0) return;
                // The next attempt may succeed, whatever the error was.
                renewalFailure = failed;
                if (Failures.isLoss(failed)) lose(failed);
                pauseNanos = RETRY_NANOS;
            }
        }
    }

    synchronized void lose(RuntimeException why) {
        if (loss != null || ending.getCount() == 0) return;
        loss = why;
        context.cancel(loss);
    }
}
