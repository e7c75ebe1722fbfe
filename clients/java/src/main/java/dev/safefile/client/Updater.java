package dev.safefile.client;

/**
 * Makes the new content of a file from its present one. It may be called several times, so it should only compute.
 *
 * @param <T> bytes or text
 * @param <X> what it may throw
 */
@FunctionalInterface
public interface Updater<T, X extends Exception> {
    T apply(T content) throws X;
}
