package dev.safefile.client;

import dev.safefile.v1.WatchFilesResponse;
import io.grpc.Status;
import java.time.Instant;
import java.util.Iterator;
import java.util.Map;
import java.util.NoSuchElementException;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * A {@link Watch} of files without its heartbeats. It can be iterated once. When changes may be missing, it ends with a
 * SafefileException of code DATA_LOSS, whose metadata has a `resume_token` for the changes behind the gap.
 */
public final class ChangeWatch implements Iterable<WatchedChange>, AutoCloseable {
    private final Watch<WatchFilesResponse> watch;
    private final Iterator<WatchFilesResponse> events;
    private final String path;
    private final AtomicBoolean taken = new AtomicBoolean();

    /** Waits for the first message: every change that is committed after it is reported. */
    ChangeWatch(Watch<WatchFilesResponse> watch, String path) {
        this.watch = watch;
        this.path = path;
        events = watch.iterator();
        try {
            events.hasNext();
        } catch (RuntimeException failure) {
            watch.close();
            throw failure;
        }
    }

    @Override
    public Iterator<WatchedChange> iterator() {
        if (taken.getAndSet(true)) throw new IllegalStateException("a watch can be iterated once");
        return new Iterator<>() {
            private WatchedChange ahead;

            @Override
            public boolean hasNext() {
                while (ahead == null && events.hasNext()) ahead = changeIn(events.next());
                return ahead != null;
            }

            @Override
            public WatchedChange next() {
                if (!hasNext()) throw new NoSuchElementException("the watch has ended");
                WatchedChange change = ahead;
                ahead = null;
                return change;
            }
        };
    }

    /** Ends the watch. A thread that waits for a change finds the end of the iteration. */
    @Override
    public void close() {
        watch.close();
    }

    /** Null for a heartbeat. */
    private WatchedChange changeIn(WatchFilesResponse event) {
        if (event.hasGap()) {
            close();
            String message = "Changes of \"" + path + "\" may be missing, because the watch was too far behind, or"
                    + " the index was rebuilt. Read the files again, then resume with the resume_token of this error.";
            var metadata = Map.of("path", path, "resume_token", event.getResumeToken());
            throw Failures.own(Status.Code.DATA_LOSS, message, metadata, null);
        }
        if (!event.hasChange()) return null;
        var time = event.getChange().getEventTime();
        Instant noticed = Instant.ofEpochSecond(time.getSeconds(), time.getNanos());
        return new WatchedChange(event.getChange().getRevision(), noticed, event.getResumeToken());
    }
}
