package dev.safefile.client;

import com.google.protobuf.Message;
import dev.safefile.v1.ErrorReason;
import dev.safefile.v1.Lock;
import dev.safefile.v1.LockMode;
import dev.safefile.v1.LockTarget;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * The client locks that one client has acquired. A change is fenced by those of its {@link LockScopes scope}. Any other
 * call that waits for one of them in vain gets an error that says so.
 */
final class OwnLocks {
    private record Own(Lock lock, Deadline end) {}

    /** The locks of the present leaders, by id. */
    final Map<String, HeldLock> leads = new ConcurrentHashMap<>();

    private final Map<String, Own> byId = new ConcurrentHashMap<>();

    /** Records a lock that was acquired or renewed, and forgets those that have expired. */
    Lock note(Lock lock) {
        Own own = new Own(lock, Deadline.in(Protos.duration(lock.getRemaining())));
        if (byId.put(lock.getLockId(), own) == null) byId.values().removeIf(one -> one.end.leftNanos() == 0);
        return lock;
    }

    void forget(String lockId) {
        byId.remove(lockId);
    }

    <Q> Q underHeld(Q request) {
        return underHeld(request, List.of());
    }

    /** The request with the lock of the scope that it passes, and with the others that fence it. */
    <Q> Q underHeld(Q request, List<? extends Message> steps) {
        return underHeld(request, steps, false);
    }

    /** The same for a job whose end the caller waits for. */
    <Q> Q awaitedUnderHeld(Q request) {
        return underHeld(request, List.of(), true);
    }

    @SuppressWarnings("unchecked")
    private <Q> Q underHeld(Q request, List<? extends Message> steps, boolean isAwaited) {
        List<HeldLock> scope = scope();
        if (scope.isEmpty() || !(request instanceof Message message)) return request;
        LockUse use = LockUse.of(message, steps);
        List<Lock> locks =
                scope.stream().map(HeldLock::lock).filter(use::isOnVolumeOf).toList();
        boolean chooses = "".equals(use.lockId()) && (isAwaited || !use.isJob());
        String lockId = chooses ? passed(use, locks) : use.lockId();
        return (Q) LockUse.withLocks(
                message, lockId, locks.stream().map(Lock::getLockId).toList());
    }

    /** The id of the lock that a change passes, or "". */
    private static String passed(LockUse use, List<Lock> locks) {
        Stream<Predicate<Lock>> preferences = Stream.of(
                lock -> use.meets(lock).filter(use::isCoveredBy).anyMatch(OwnLocks::isExclusive),
                // The change of a directory would wait for a lock below it.
                lock -> use.meets(lock).anyMatch(OwnLocks::isExclusive),
                // A change that passed a shared lock could alter what that lock keeps unchanged.
                lock -> lock.getTargetsList().stream().allMatch(held -> isExclusive(held.getTarget())));
        return preferences
                .flatMap(fits -> locks.stream().filter(fits))
                .map(Lock::getLockId)
                .findFirst()
                .orElse("");
    }

    /** The session of the innermost enclosing lock. */
    Optional<String> session() {
        return scope().stream()
                .filter(held -> !held.isClosed())
                .map(held -> held.session)
                .findFirst();
    }

    /** The id of the innermost enclosing lock, or "". */
    String innermostId() {
        return scope().stream().map(HeldLock::lockId).findFirst().orElse("");
    }

    /** Whether an enclosing lock covers the path, or lies below it. */
    boolean encloses(String volume, String path) {
        LockUse use = new LockUse(volume, List.of(path), "", false);
        return scope().stream()
                .map(HeldLock::lock)
                .flatMap(use::meets)
                .findAny()
                .isPresent();
    }

    private List<HeldLock> scope() {
        return LockScopes.current().stream().filter(held -> held.isOf(this)).toList();
    }

    /** Returns the error of a call. If that shows the loss of a lead, the work is told first: it may catch the error. */
    SafefileException noticed(SafefileException failure) {
        HeldLock held = Failures.isLoss(failure) ? leads.get(failure.metadata().getOrDefault("lock_id", "")) : null;
        if (held != null) held.lose(Failures.lockLost(held.lockId(), "has ended", null));
        return failure;
    }

    SafefileException explained(SafefileException failure, Object request) {
        return explained(failure, request, List.of());
    }

    /** Adds to a LOCK_TIMEOUT that this client holds a lock on a path of the request. */
    SafefileException explained(SafefileException failure, Object request, List<? extends Message> steps) {
        noticed(failure);
        if (!failure.is(ErrorReason.ERROR_REASON_LOCK_TIMEOUT) || !(request instanceof Message message)) return failure;
        LockUse use = LockUse.of(message, steps);
        for (Own own : byId.values()) {
            String id = own.lock.getLockId();
            Optional<LockTarget> target = use.meets(own.lock).findFirst();
            if (target.isEmpty() || id.equals(use.lockId()) || own.end.leftNanos() == 0) continue;
            String more = "This client itself holds the lock " + id + " on \""
                    + target.get().getPath() + "\". ";
            return failure.adding(more + advice(use, target.get()), Map.of("own_lock_id", id));
        }
        return failure;
    }

    private static String advice(LockUse use, LockTarget target) {
        if (use.lockId() == null || !isExclusive(target)) return "Release it first.";
        if (!use.lockId().isEmpty()) return "A call can use only one lock, so acquire its paths together.";
        return "If this call belongs to its holder, run it in HeldLock.context(), or give the option lockId.";
    }

    private static boolean isExclusive(LockTarget target) {
        return target.getMode() != LockMode.LOCK_MODE_SHARED;
    }
}
