package dev.safefile.client;

import dev.safefile.v1.Revision;
import java.time.Instant;

/**
 * A {@link WatchedChange} with two more facts. That record cannot grow, because programs may match on its components.
 *
 * @param deleted the path holds nothing after this change: it was deleted or moved away
 * @param endsOperation this is the last change of its operation that the watch reports
 */
public record ChangeEvent(
        Revision revision, Instant time, String resumeToken, boolean deleted, boolean endsOperation) {}
