package dev.safefile.client;

import dev.safefile.v1.AcquireLockRequest;
import dev.safefile.v1.AcquireLockResponse;
import dev.safefile.v1.Lock;
import dev.safefile.v1.LockServiceGrpc;
import dev.safefile.v1.RenewLockRequest;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.time.Duration;
import java.util.Collection;
import java.util.function.Supplier;

/** The wait for a lock, over all its attempts. */
final class Acquisition {
    /** The short first term of a lock. A caller that never gets the answer blocks others only so long. */
    private static final Duration FIRST_TTL = Duration.ofSeconds(3);
    /** How often a lock that expired before its first renewal is acquired again, even when the wait is over. */
    private static final int REPEATS_MIN = 2;

    /** A lock that lasts for at least `ttl` from `askedNanos` on. */
    record Acquired(Lock lock, Duration ttl, long askedNanos) {}

    private final SafefileClient client;
    private final AcquireLockRequest.Builder request;
    private final Deadline end;
    private final Deadline waitEnd;
    private final LockOptions given;
    private boolean isRepeat;
    private Duration firstTtl;

    Acquisition(SafefileClient client, Collection<LockWish> wishes, LockOptions given) {
        this.client = client;
        this.given = given;
        request = AcquireLockRequest.newBuilder()
                .setVolume(client.volume(given))
                .addAllTargets(wishes.stream().map(LockWish::message).toList())
                .setPriority(given.priority)
                .setRequestId(given.requestId)
                .setOwnerName(given.owner)
                .setProcessName(OwnerName.DEFAULT)
                .setSession(given.session)
                .putAllLabels(given.labels);
        if (given.ttl != null) request.setTtl(Protos.duration(given.ttl));
        if (given.lockWait != null) request.setLockWait(Protos.duration(given.lockWait));
        end = Deadline.in(client.deadline(given, given.lockWait));
        waitEnd = given.lockWait == null ? end : Deadline.in(given.lockWait);
    }

    /** Lets other threads depend on the lock until its release. A lead (`isOnce`) fences them also by its release. */
    Acquisition releasable() {
        request.setReleasable(!given.isOnce);
        return this;
    }

    /** Acquires the lock, and renews it if it has a short first term, or if its answer was late. */
    Acquired confirmed() {
        firstTtl = FIRST_TTL;
        for (int repeats = 0; ; repeats++) {
            long sentNanos = client.options.clock.nanos();
            AcquireLockResponse answer = send();
            Lock lock = answer.getLock();
            Duration ttl = Protos.duration(answer.getTtl());
            long askedNanos = client.options.clock.nanos();
            // The term began at an unknown time after the request was sent.
            boolean isWhole = Protos.duration(lock.getRemaining()).compareTo(ttl) >= 0;
            if (isWhole && askedNanos - sentNanos <= ttl.toNanos() / 10) {
                return new Acquired(client.connection.locks.note(lock), ttl, sentNanos);
            }
            try {
                return new Acquired(client.connection.locks.note(renew(lock.getLockId(), ttl)), ttl, askedNanos);
            } catch (RuntimeException failure) {
                boolean hasExpired = Failures.isLoss(failure) && !Failures.isCancelled();
                if (!hasExpired) client.locks().abandon(lock.getLockId());
                if (!hasExpired || (repeats >= REPEATS_MIN && waitEnd.leftNanos() == 0)) throw failure;
                if (firstTtl.compareTo(ttl) < 0) firstTtl = firstTtl.multipliedBy(2);
            }
        }
    }

    /** Acquires the lock, and does not renew it. */
    AcquireLockResponse send() {
        try {
            return call(LockServiceGrpc.getAcquireLockMethod(), this::nextRequest, end);
        } catch (SafefileException failure) {
            // After UNAVAILABLE, an earlier attempt may have got the lock.
            boolean isUnanswered = failure.reason().isEmpty() || failure.code() == Status.Code.UNAVAILABLE;
            if (request.getReleasesUnanswered() && isUnanswered) client.locks().abandonRequest(given.requestId);
            throw failure;
        }
    }

    private AcquireLockRequest nextRequest() {
        if (isRepeat && request.hasLockWait()) {
            request.setLockWait(Protos.duration(Duration.ofNanos(waitEnd.leftNanos())));
        }
        if (firstTtl != null) request.setFirstTtl(Protos.duration(firstTtl));
        // Another call may hold the lock of a request id that the caller has chosen. A standby (`isOnce`) would send a
        // release after each failed attempt.
        request.setReleasesUnanswered(firstTtl != null && !given.isIdGiven && !given.isOnce);
        isRepeat = true;
        return request.build();
    }

    private Lock renew(String lockId, Duration ttl) {
        var renewal = RenewLockRequest.newBuilder().setLockId(lockId).setTtl(Protos.duration(ttl));
        // A lock that was granted just before the deadline still gets its renewal.
        Deadline limit = end.leftNanos() > FIRST_TTL.toNanos() ? end : Deadline.in(FIRST_TTL);
        return call(LockServiceGrpc.getRenewLockMethod(), renewal::build, limit).getLock();
    }

    /** Once a replica has been reached, attempts are not limited while the wait lasts. */
    private <Q, A> A call(MethodDescriptor<Q, A> method, Supplier<Q> requests, Deadline limit) {
        Connection connection = client.connection;
        Retry retry = connection.retry().limitedBy(given);
        while (true) {
            Q sent = requests.get();
            try {
                return connection.once(method, sent, limit, null);
            } catch (SafefileException failure) {
                if (waitEnd.leftNanos() > 0 && connection.failover.hasConnected()) retry.extend();
                retry.after(connection.locks.explained(failure, sent), limit);
            }
        }
    }
}
