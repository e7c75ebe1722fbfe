package dev.safefile.client;

import com.google.protobuf.Message;
import dev.safefile.v1.ErrorReason;
import dev.safefile.v1.Lock;
import dev.safefile.v1.LockMode;
import dev.safefile.v1.LockTarget;
import io.grpc.Context;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * The client locks that one client has acquired. A change is fenced by those of its {@link LockScopes scope}. A thread
 * inherits no scope, so a lead whose work runs also fences the changes outside its scope that name no lock, and so does
 * any open lock once it is lost. A call that waits for one of them in vain gets an error that says so.
 */
final class OwnLocks {
    private record Own(Lock lock, Deadline end) {}

    private static final String FENCED_BY_LEAD = "That was the lock of a lead of this client. While a lead's work runs,"
            + " it fences all changes of the client that name no lock, because any thread may be part of that work."
            + " Give unrelated work a client of its own.";
    private static final String FENCED_BY_BLOCK = "That was the lock of a block of this client. Until that block ends,"
            + " its lost lock fences all changes of the client that name no lock, because any thread may be part of it."
            + " Give unrelated work a client of its own.";
    /** The service takes this many `releasable_lock_ids`. */
    private static final int BLOCKS_MAX = 64;
    /** The turn lock that `update` has given to the running write. */
    private static final Context.Key<String> TURN_ID = Context.keyWithDefault("safefile-turn", "");

    /** The locks of the leads whose work runs, by id. */
    final Map<String, HeldLock> leads = new ConcurrentHashMap<>();

    /** The held locks that are not closed, by id. */
    final Map<String, HeldLock> blocks = new ConcurrentHashMap<>();

    /** The ids of leads, kept for as long as a request holds them: its error may come after the end of the work. */
    private final Set<String> leadIds = Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap<>()));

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

    /** Makes a write under a turn lock. The caller has not named that lock, so leads fence the write. */
    static <T> T inTurn(String turnId, Supplier<T> write) {
        Context turn = Context.current().withValue(TURN_ID, turnId);
        Context before = turn.attach();
        try {
            return write.get();
        } finally {
            turn.detach(before);
        }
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
        List<Lock> outside = leadsOutside(scope);
        List<Lock> others = blocksOutside(scope);
        if (scope.isEmpty() && outside.isEmpty() && others.isEmpty()) return request;
        if (!(request instanceof Message message)) return request;
        LockUse use = LockUse.of(message, steps);
        List<Lock> locks =
                scope.stream().map(HeldLock::lock).filter(use::isOnVolumeOf).toList();
        boolean chooses = "".equals(use.lockId()) && (isAwaited || !use.isJob());
        String lockId = chooses ? passed(use, locks) : use.lockId();
        boolean isNamed =
                use.lockId() != null && !use.lockId().isEmpty() && !use.lockId().equals(TURN_ID.get());
        List<String> fencing = isNamed
                ? List.of()
                : outside.stream()
                        .filter(use::isOnVolumeOf)
                        .map(Lock::getLockId)
                        .toList();
        leadIds.addAll(fencing);
        var ids = Stream.concat(locks.stream().map(Lock::getLockId), fencing.stream());
        List<String> releasable = others.stream()
                .filter(lock -> !isNamed && use.isOnVolumeOf(lock) && !fencing.contains(lock.getLockId()))
                .map(Lock::getLockId)
                .limit(BLOCKS_MAX)
                .toList();
        return (Q) LockUse.withLocks(message, lockId, ids.toList(), releasable);
    }

    /** The open locks whose loss fences code with this scope, the lost ones first. Code in one block is in no other. */
    private List<Lock> blocksOutside(List<HeldLock> scope) {
        if (blocks.isEmpty() || scope.stream().anyMatch(held -> !held.isClosed())) return List.of();
        List<Lock> locks = new ArrayList<>();
        for (HeldLock held : blocks.values()) {
            if (!held.isClosed()) locks.add(held.loss().isPresent() ? 0 : locks.size(), held.lock());
        }
        return locks;
    }

    /** The leads that fence code with this scope. Code in the scope of one lead is no part of another lead's work. */
    private List<Lock> leadsOutside(List<HeldLock> scope) {
        if (leads.isEmpty() || scope.stream().anyMatch(held -> leads.containsKey(held.lockId()))) return List.of();
        return leads.values().stream()
                .filter(held -> !held.isReleased())
                .map(HeldLock::lock)
                .toList();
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

    /** Adds to an error that this client holds a lock on a path of the request, or that one of its leads fenced it. */
    SafefileException explained(SafefileException failure, Object request, List<? extends Message> steps) {
        noticed(failure);
        if (!(request instanceof Message message)) return failure;
        if (isFencedByLead(failure, message)) return failure.adding(FENCED_BY_LEAD, Map.of());
        String lostId = failure.metadata().getOrDefault("lock_id", "");
        if (Failures.isLoss(failure)
                && LockUse.idsOf(message, LockUse.RELEASABLE).contains(lostId)) {
            return failure.adding(FENCED_BY_BLOCK, Map.of());
        }
        if (!failure.is(ErrorReason.ERROR_REASON_LOCK_TIMEOUT)) return failure;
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

    private boolean isFencedByLead(SafefileException failure, Message request) {
        String lockId = failure.metadata().getOrDefault("lock_id", "");
        return Failures.isLoss(failure)
                && leadIds.contains(lockId)
                && LockUse.idsOf(request, LockUse.FENCING).contains(lockId)
                && scope().stream().noneMatch(held -> held.lockId().equals(lockId));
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
