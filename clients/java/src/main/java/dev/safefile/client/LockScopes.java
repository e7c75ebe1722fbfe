package dev.safefile.client;

import io.grpc.Context;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.stream.Stream;

/** Which held locks belong to the running code: those that its thread has taken, and those that its context carries. */
final class LockScopes {
    private static final Context.Key<List<HeldLock>> CARRIED = Context.keyWithDefault("safefile-locks", List.of());
    private static final ThreadLocal<List<HeldLock>> TAKEN = new ThreadLocal<>();

    private LockScopes() {}

    /**
     * The innermost first. A lock that is lost still counts, so that a change fails instead of going on without it. A
     * task that outlives the block of a lost lock is free of it only within a lock that it takes afterwards.
     */
    static List<HeldLock> current() {
        List<HeldLock> all = Stream.concat(taken().stream(), CARRIED.get().stream())
                .distinct()
                .filter(held -> !held.isReleased())
                .sorted(Comparator.comparingLong(held -> -held.openSequence))
                .toList();
        return all.stream()
                .filter(held -> all.stream().noneMatch(later -> later.succeeds(held)))
                .toList();
    }

    /** Gives the lock to this thread until it is closed. */
    static void take(HeldLock held) {
        TAKEN.set(Stream.concat(Stream.of(held), taken().stream()).toList());
    }

    /** Forgets the locks of this thread that are closed. */
    static void prune() {
        List<HeldLock> left = taken();
        if (left.isEmpty()) TAKEN.remove();
        else TAKEN.set(left);
    }

    /** The current context, with this lock and the enclosing ones. */
    static Context carrying(HeldLock held) {
        var all = Stream.concat(Stream.of(held), current().stream());
        return Context.current().withValue(CARRIED, all.toList());
    }

    /** The current context, with all current locks, for work that another thread does. */
    static Context carryingAll() {
        return Context.current().withValue(CARRIED, current());
    }

    /** Runs a task of a pool without the locks of its thread, and leaves none to the next task. */
    static <T> T apart(Callable<T> task) throws Exception {
        List<HeldLock> before = TAKEN.get();
        TAKEN.remove();
        try {
            return task.call();
        } finally {
            TAKEN.set(before);
        }
    }

    private static List<HeldLock> taken() {
        List<HeldLock> all = TAKEN.get();
        return all == null
                ? List.of()
                : all.stream().filter(held -> !held.isClosed()).toList();
    }
}
