package dev.safefile.client;

import java.time.Duration;

/**
 * How often, and for how long, an UNAVAILABLE call is repeated with the same request id.
 *
 * @param attemptsMax how many attempts there are, the first one included; 1 means no repeats; by default there is no limit
 * @param timeMax no attempt begins later than this after the first failure
 * @param backoffMin the first pause; each next one is twice as long, less a random part of up to a half
 * @param backoffMax the longest pause
 */
public record RetryPolicy(int attemptsMax, Duration timeMax, Duration backoffMin, Duration backoffMax) {
    public static final RetryPolicy DEFAULT =
            new RetryPolicy(Integer.MAX_VALUE, Duration.ofSeconds(30), Duration.ofMillis(100), Duration.ofSeconds(5));

    /** The same with another number of attempts. */
    public RetryPolicy withAttemptsMax(int value) {
        return new RetryPolicy(value, timeMax, backoffMin, backoffMax);
    }
}
