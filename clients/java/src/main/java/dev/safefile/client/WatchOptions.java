package dev.safefile.client;

/** Options of a watch. It has no deadline. */
public final class WatchOptions extends AbstractCallOptions<WatchOptions> {
    boolean recursive;
    boolean followReleases;
    String resumeToken = "";

    WatchOptions() {}

    /** Report changes at any depth below the path. Default: only the path itself and its direct entries. */
    public WatchOptions recursive(boolean value) {
        recursive = value;
        return this;
    }

    /** At a deployed path, also report the changes of the served release, and a gap at each switch. */
    public WatchOptions followReleases(boolean value) {
        followReleases = value;
        return this;
    }

    /** The `resume_token` of the last event seen. Default: from now on. */
    public WatchOptions resumeToken(String token) {
        resumeToken = token;
        return this;
    }
}
