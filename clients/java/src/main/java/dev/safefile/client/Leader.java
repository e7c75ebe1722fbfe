package dev.safefile.client;

/**
 * The work of one term. It runs on a thread of its own, fenced by the lock. That thread is interrupted when the lead is
 * lost or `lead` is cancelled, and the work should then end.
 *
 * <p>While the work runs, the lock also fences all other changes of the client that name no lock, in any thread. So the
 * work must wait for its threads before it ends, also after an interrupt, and unrelated work needs a client of its own.
 *
 * @param <T> the result
 * @param <X> what it may throw
 */
@FunctionalInterface
public interface Leader<T, X extends Exception> {
    T lead(HeldLock held) throws X;
}
