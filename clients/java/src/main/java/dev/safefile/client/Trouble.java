package dev.safefile.client;

import java.time.Instant;

/**
 * Why `follow` may have a stale state, or `lead` cannot stand for election. Both keep trying.
 *
 * @param since the time of the first failure
 */
public record Trouble(Instant since, SafefileException error) {}
