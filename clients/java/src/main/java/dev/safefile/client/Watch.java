package dev.safefile.client;

import io.grpc.Context;
import io.grpc.Status;
import java.time.Duration;
import java.util.Iterator;
import java.util.Map;
import java.util.NoSuchElementException;
import java.util.function.Function;

/**
 * The messages of a stream: {@code for (var message : watch)} waits for each, until the service ends the stream or any
 * thread closes the watch. When the service is UNAVAILABLE, for example because its replica drains, the watch resumes
 * after the last message seen, on another replica if the client has several addresses. A watch of files also resumes
 * when it falls silent, and never gives up once it has begun. A watch can be iterated once.
 *
 * @param <E> the type of the messages
 */
public final class Watch<E> implements Iterable<E>, AutoCloseable {
    /** How many messages may be received ahead of the reader. */
    static final int PREFETCHED = 16;

    private final Function<String, MessageCall<?, E>> open;
    private final Function<E, String> positionOf;
    private final Retry retry;
    /** How long an endless stream, which has heartbeats, may be silent. Null for any other. */
    private final Duration idleMax;

    private final Context context = Context.current();
    private String position;
    private MessageCall<?, E> call;
    private Object anchor;
    private boolean taken;
    private volatile boolean closed;

    /** `open` opens the stream after a position, which is `from` at first. After a null it cannot resume. */
    Watch(
            Function<String, MessageCall<?, E>> open,
            Function<E, String> positionOf,
            Retry retry,
            String from,
            Duration idleMax) {
        this.idleMax = idleMax;
        this.open = open;
        this.positionOf = positionOf;
        this.retry = retry;
        this.position = from;
        this.call = open.apply(from);
        this.anchor = call.cancelWhenDropped();
    }

    @Override
    public synchronized Iterator<E> iterator() {
        if (taken) throw new IllegalStateException("a watch can be iterated once");
        taken = true;
        return new Messages();
    }

    /** Ends the watch. A thread that waits for a message finds the end of the iteration. */
    @Override
    public synchronized void close() {
        closed = true;
        call.cancel();
    }

    private synchronized MessageCall<?, E> current() {
        return call;
    }

    private synchronized void reopen() {
        if (closed) return;
        Context before = context.attach();
        try {
            call = open.apply(position);
            anchor = call.cancelWhenDropped();
        } finally {
            context.detach(before);
        }
    }

    Watch<E> limitedBy(WatchOptions given) {
        retry.limitedBy(given);
        return this;
    }

    /** The next message. Null at the end of the stream. */
    E take() {
        while (!closed) {
            MessageCall<?, E> now = current();
            E message = now.next(idleMax);
            if (message != null) {
                try {
                    position = positionOf.apply(message);
                } catch (SafefileException refusal) {
                    close();
                    throw refusal;
                }
                retry.persist(idleMax != null);
                retry.reset();
                return message;
            }
            if (closed || (!now.stalled() && now.status().isOk())) break;
            if (now.stalled()) now.failOver();
            SafefileException failure = now.stalled() ? silent() : Failures.of(now.status(), now.trailers());
            // A context that has ended, by its deadline or a lost lock, would end each new stream, too.
            boolean hasEnded = context.isCancelled() && failure.code() != Status.Code.UNAVAILABLE;
            if (position == null || hasEnded) throw failure;
            retry.after(failure);
            reopen();
        }
        closed = true;
        return null;
    }

    private SafefileException silent() {
        String problem = "The replica sent nothing for " + idleMax.toMillis() + " ms, not even a heartbeat.";
        return Failures.own(Status.Code.UNAVAILABLE, problem, Map.of(), null);
    }

    private final class Messages implements Iterator<E> {
        private E ahead;

        @Override
        public boolean hasNext() {
            if (ahead == null) ahead = take();
            return ahead != null;
        }

        @Override
        public E next() {
            if (!hasNext()) throw new NoSuchElementException("the watch has ended");
            E message = ahead;
            ahead = null;
            return message;
        }
    }
}
