package dev.safefile.client;

import dev.safefile.v1.FileChange;
import dev.safefile.v1.WatchFilesResponse;
import io.grpc.Status;
import java.time.Instant;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.NoSuchElementException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;

/**
 * A {@link Watch} of files without its heartbeats. It can be iterated once. When changes may be missing, it ends with a
 * SafefileException of DATA_LOSS and WATCH_GAP, with a `resume_token` for the changes behind the gap.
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
        return iterator(event -> new WatchedChange(event.revision(), event.time(), event.resumeToken()));
    }

    /** The same changes, which also say whether the file is gone and whether their operation ends. */
    public Iterable<ChangeEvent> events() {
        return () -> iterator(event -> event);
    }

    private <T> Iterator<T> iterator(Function<ChangeEvent, T> convert) {
        if (taken.getAndSet(true)) throw new IllegalStateException("a watch can be iterated once");
        return new Iterator<>() {
            private ChangeEvent ahead;

            @Override
            public boolean hasNext() {
                while (ahead == null && events.hasNext()) ahead = changeIn(events.next());
                return ahead != null;
            }

            @Override
            public T next() {
                if (!hasNext()) throw new NoSuchElementException("the watch has ended");
                T change = convert.apply(ahead);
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
    private ChangeEvent changeIn(WatchFilesResponse event) {
        if (event.hasGap()) {
            close();
            String message = "Changes of \"" + path + "\" may be missing, because the watch was too far behind, or"
                    + " the index was rebuilt. Read the files again, then resume with the resume_token of this error.";
            var metadata = Map.of("path", path, "resume_token", event.getResumeToken());
            var facts = new SafefileException.Facts("WATCH_GAP", null, metadata, List.of(), List.of(), null, null);
            throw new SafefileException(Status.Code.DATA_LOSS, message, facts, null);
        }
        if (!event.hasChange()) return null;
        FileChange change = event.getChange();
        var time = change.getEventTime();
        Instant noticed = Instant.ofEpochSecond(time.getSeconds(), time.getNanos());
        return new ChangeEvent(
                change.getRevision(), noticed, event.getResumeToken(), change.getDeleted(), change.getEndsOperation());
    }
}
