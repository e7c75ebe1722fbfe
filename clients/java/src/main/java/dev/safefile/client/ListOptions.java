package dev.safefile.client;

import dev.safefile.v1.LeftOutEntry;
import java.util.function.Consumer;

/** Options of a listing. */
public final class ListOptions extends AbstractCallOptions<ListOptions> {
    private static final int PAGE_SIZE = 1_000;

    boolean recursive;
    int pageSize = PAGE_SIZE;
    Consumer<LeftOutEntry> onLeftOut = entry -> {};

    ListOptions() {}

    /** List everything below, too. For revisions: the newest one of each path, deleted ones included. */
    public ListOptions recursive(boolean value) {
        recursive = value;
        return this;
    }

    /** Entries per page. Default 1,000. */
    public ListOptions pageSize(int entries) {
        pageSize = entries;
        return this;
    }

    /**
     * Called for each entry whose name the service does not take as a path. The listing yields all other entries. Not
     * for revisions.
     */
    public ListOptions onLeftOut(Consumer<LeftOutEntry> tell) {
        onLeftOut = tell;
        return this;
    }
}
