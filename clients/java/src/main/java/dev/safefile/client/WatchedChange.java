package dev.safefile.client;

import dev.safefile.v1.Revision;
import java.time.Instant;

/**
 * A committed change.
 *
 * @param revision the path and the kind of the change; deletes have one, too
 * @param time when the server noticed the change
 * @param resumeToken the option `resumeToken` for the changes behind this one
 */
public record WatchedChange(Revision revision, Instant time, String resumeToken) {}
