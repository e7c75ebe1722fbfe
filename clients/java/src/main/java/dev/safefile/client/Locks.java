package dev.safefile.client;

import dev.safefile.v1.BreakLockRequest;
import dev.safefile.v1.BreakLockResponse;
import dev.safefile.v1.HeldTarget;
import dev.safefile.v1.ListLocksRequest;
import dev.safefile.v1.ListLocksResponse;
import dev.safefile.v1.Lock;
import dev.safefile.v1.LockEntry;
import dev.safefile.v1.LockServiceGrpc;
import dev.safefile.v1.ReleaseLockRequest;
import dev.safefile.v1.RenewLockRequest;
import io.grpc.Context;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;

/** Client locks, which last over several calls. A single change needs none: the service locks what it changes. */
public final class Locks {
    /** How long the release of a held or abandoned lock may take. The lock would also expire. */
    static final Duration RELEASE_MAX = Duration.ofSeconds(10);
    /** How long a failed call waits for the release of its request, so that a program that exits then has sent it. */
    private static final long ABANDON_WAIT_MS = 250;

    private final SafefileClient client;
    /** The held locks that are not closed, by id. */
    private final Map<String, HeldLock> open = new ConcurrentHashMap<>();

    Locks(SafefileClient client) {
        this.client = client;
    }

    /** Locks a path exclusively. The lock expires after its time to live unless it is renewed. */
    public Lock acquire(String path) {
        return acquire(List.of(LockWish.of(path)), options -> {});
    }

    /** Locks all of the paths or none. The lock expires after its time to live unless it is renewed, as `hold` does. */
    public Lock acquire(Collection<LockWish> wishes, Consumer<LockOptions> options) {
        return new Acquisition(client, wishes, filled(options)).confirmed().lock();
    }

    private LockOptions filled(Consumer<LockOptions> options) {
        LockOptions given = SafefileClient.filled(new LockOptions(), options);
        if (given.session == null) given.session = own().session().orElse(given.requestId);
        return given;
    }

    /** Locks a path for one term, and returns the id. */
    String acquireUnrenewed(String path, Consumer<LockOptions> options) {
        return new Acquisition(client, List.of(LockWish.of(path)), filled(options))
                .send()
                .getLock()
                .getLockId();
    }

    /** Extends a lock to `ttl` from now. Null means the server's default. */
    public Lock renew(String lockId, Duration ttl) {
        return renew(lockId, ttl, options -> {});
    }

    /** Extends a lock to `ttl` from now. Fails with LOCK_LOST when the lock has ended. */
    public Lock renew(String lockId, Duration ttl, Consumer<CallOptions> options) {
        RenewLockRequest.Builder request = RenewLockRequest.newBuilder().setLockId(lockId);
        if (ttl != null) request.setTtl(Protos.duration(ttl));
        return own().note(client.call(LockServiceGrpc.getRenewLockMethod(), request.build(), options)
                .getLock());
    }

    /** Releases a lock. Returns false when it had ended before. */
    public boolean release(String lockId) {
        return release(lockId, options -> {});
    }

    /** Releases a lock. Returns false when it had ended before. */
    public boolean release(String lockId, Consumer<CallOptions> options) {
        HeldLock held = open.get(lockId);
        return held == null ? sendRelease(lockId, options) : held.release(options);
    }

    boolean sendRelease(String lockId, Consumer<CallOptions> options) {
        ReleaseLockRequest request =
                ReleaseLockRequest.newBuilder().setLockId(lockId).build();
        boolean released = client.call(LockServiceGrpc.getReleaseLockMethod(), request, options)
                .getReleased();
        own().forget(lockId);
        return released;
    }

    /** Locks a path exclusively, and renews the lock until it is closed. */
    public HeldLock hold(String path) {
        return hold(List.of(LockWish.of(path)), options -> {});
    }

    /**
     * Acquires a lock and renews it until it is closed, which releases it: {@code try (var held =
     * client.locks().hold("reports")) { … }}. See {@link HeldLock} for the calls that use it.
     */
    public HeldLock hold(Collection<LockWish> wishes, Consumer<LockOptions> options) {
        LockOptions given = filled(options);
        Acquisition.Acquired acquired =
                new Acquisition(client, wishes, given).releasable().confirmed();
        long token = fencingToken(acquired.lock());
        HeldLock held = new HeldLock(
                this,
                client.options.clock,
                acquired.lock(),
                acquired.ttl(),
                acquired.askedNanos(),
                given.session,
                token);
        open.put(held.lockId(), held);
        own().blocks.put(held.lockId(), held);
        if (client.connection.isClosed()) held.clientClosed();
        LockScopes.take(held);
        return held;
    }

    /** All exclusive paths have the same token, and shared ones have none. */
    private static long fencingToken(Lock lock) {
        return lock.getTargetsList().stream()
                .mapToLong(HeldTarget::getFencingToken)
                .max()
                .orElse(0);
    }

    /** Releases the lock of a leader whose work has ended: in one attempt, on a connection of its own. */
    void releaseAfterClose(String lockId) {
        var request = ReleaseLockRequest.newBuilder().setLockId(lockId).build();
        despiteCancellation(() -> {
            try (Connection last = new Connection(client.options)) {
                last.once(LockServiceGrpc.getReleaseLockMethod(), request, Deadline.in(RELEASE_MAX), null);
            }
        });
    }

    void close() {
        open.values().forEach(HeldLock::clientClosed);
    }

    /** Releases a lock whose id no other code knows, even if the thread was interrupted or its context cancelled. */
    void abandon(String lockId) {
        despiteCancellation(() -> release(lockId, options -> options.deadline(RELEASE_MAX)));
    }

    /** Releases the lock that a request may have got. */
    void abandonRequest(String requestId) {
        var request =
                ReleaseLockRequest.newBuilder().setAcquireRequestId(requestId).build();
        Runnable release = () ->
                client.call(LockServiceGrpc.getReleaseLockMethod(), request, options -> options.deadline(RELEASE_MAX));
        Thread thread = new Thread(() -> despiteCancellation(release), "safefile-release-" + requestId);
        thread.setDaemon(true);
        thread.start();
        despiteCancellation(() -> {
            try {
                thread.join(ABANDON_WAIT_MS);
            } catch (InterruptedException again) {
                Thread.currentThread().interrupt();
            }
        });
    }

    private static void despiteCancellation(Runnable release) {
        boolean interrupted = Thread.interrupted();
        Context before = Context.ROOT.attach();
        try {
            release.run();
        } catch (RuntimeException unreleased) {
            // The lock expires by itself.
        } finally {
            Context.ROOT.detach(before);
            if (interrupted) Thread.currentThread().interrupt();
        }
    }

    /** Lists locks with their holders, and the requests that wait for one, over all pages. */
    public Iterable<LockEntry> list() {
        return list(options -> {});
    }

    /** Lists locks with their holders, and the requests that wait for one, over all pages. */
    public Iterable<LockEntry> list(Consumer<LockListOptions> options) {
        LockListOptions given = SafefileClient.filled(new LockListOptions(), options);
        ListLocksRequest request = ListLocksRequest.newBuilder()
                .setVolume(client.volume(given))
                .setPath(given.path)
                .setClientLocksOnly(given.clientLocksOnly)
                .setPageSize(given.pageSize)
                .build();
        return new Pages<>(
                token -> client.ask(
                        LockServiceGrpc.getListLocksMethod(),
                        request.toBuilder().setPageToken(token).build(),
                        given),
                ListLocksResponse::getLocksList,
                ListLocksResponse::getNextPageToken);
    }

    /** Ends the lock of another holder, and stops the change that uses it. `reason` is recorded. */
    public BreakLockResponse breakLock(String lockId, String reason) {
        return breakLock(lockId, reason, options -> {});
    }

    /** Ends the lock of another holder, and stops the change that uses it. `reason` is recorded. */
    public BreakLockResponse breakLock(String lockId, String reason, Consumer<CallOptions> options) {
        BreakLockRequest request = BreakLockRequest.newBuilder()
                .setLockId(lockId)
                .setReason(reason)
                .setRequestId(UUID.randomUUID().toString())
                .build();
        BreakLockResponse broken = client.call(LockServiceGrpc.getBreakLockMethod(), request, options);
        own().forget(lockId);
        return broken;
    }

    void forget(HeldLock closed) {
        open.remove(closed.lockId(), closed);
        own().blocks.remove(closed.lockId(), closed);
    }

    OwnLocks own() {
        return client.connection.locks;
    }
}
