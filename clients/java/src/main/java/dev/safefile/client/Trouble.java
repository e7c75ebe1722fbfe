package dev.safefile.client;

import java.time.Instant;
import java.util.Optional;

/**
 * Why `follow` may have a stale state, or `lead` cannot stand for election. Both keep trying.
 *
 * @param since the time of the first failure
 * @param workError the error of its own with which a leader's work ended after the lead was lost
 */
public record Trouble(Instant since, SafefileException error, Optional<Throwable> workError) {}
