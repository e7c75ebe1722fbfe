package dev.safefile.client;

/**
 * The work of one term. It runs on a thread of its own, fenced by the lock. That thread is interrupted when the lead is
 * lost or `lead` is cancelled, and the work should then end.
 *
 * @param <T> the result
 * @param <X> what it may throw
 */
@FunctionalInterface
public interface Leader<T, X extends Exception> {
    T lead(HeldLock held) throws X;
}
