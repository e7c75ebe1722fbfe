package dev.safefile.client;

import dev.safefile.v1.LeftOutEntry;
import io.grpc.Status;
import java.util.Map;
import java.util.function.Consumer;

/** Options of a listing. */
public final class ListOptions extends AbstractCallOptions<ListOptions> {
    static final int PAGE_SIZE = 1_000;

    boolean recursive;
    int pageSize = PAGE_SIZE;
    Consumer<LeftOutEntry> onLeftOut = entry -> {};
    boolean follow;
    Runnable onNotFollowed = () -> {
        String problem = "The replica did not follow a move. List the old name by itself.";
        throw Failures.own(Status.Code.UNIMPLEMENTED, problem, Map.of(), null);
    };

    ListOptions() {}

    /** For revisions: also those that the file had under its earlier names. Read the path in each. */
    public ListOptions follow(boolean value) {
        follow = value;
        return this;
    }

    /** Called when a name was left out, because more than 64 had revisions at once. Without it, the listing fails. */
    public ListOptions onNotFollowed(Runnable tell) {
        onNotFollowed = tell;
        return this;
    }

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
