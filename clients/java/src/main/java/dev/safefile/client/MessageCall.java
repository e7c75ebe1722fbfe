package dev.safefile.client;

import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.Status;
import java.lang.ref.Cleaner;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BooleanSupplier;

/** One call with several messages, for a blocking caller. Messages that it does not ask for stay on the connection. */
final class MessageCall<Q, A> {
    private static final Cleaner CLEANER = Cleaner.create();

    private final ClientCall<Q, A> call;
    private final Sent sent;
    private final CountingMarshaller<Q> requests;
    private final Runnable failOver;
    private final ReentrantLock lock = new ReentrantLock();
    private final Condition changed = lock.newCondition();
    private final Deque<A> messages = new ArrayDeque<>();
    private long requestCount;
    private Status status;
    private Metadata trailers;
    private boolean stalled;
    private Throwable interrupt;

    MessageCall(ClientCall<Q, A> call, Sent sent, CountingMarshaller<Q> requests, int prefetched, Runnable failOver) {
        this.failOver = failOver;
        this.call = call;
        this.sent = sent;
        this.requests = requests;
        call.start(new Listener(), new Metadata());
        call.request(prefetched);
    }

    /** Whether any part of the call was written to a connection. */
    boolean wasSent() {
        return sent.any();
    }

    void send(Q message) {
        requestCount++;
        call.sendMessage(message);
    }

    /** The buffer of a message that was sent, if gRPC is done with it. Otherwise a new one of that size. */
    byte[] reusable(byte[] buffer) {
        return requests.done() == requestCount ? buffer : new byte[buffer.length];
    }

    /** Ends the requests. */
    void end() {
        call.halfClose();
    }

    /** Sends new calls to another replica than that of this call. For a stall that counts as UNAVAILABLE. */
    void failOver() {
        failOver.run();
    }

    /** Cancels the call. After its end this has no effect. */
    void cancel() {
        call.cancel("Ended by the client.", null);
    }

    /**
     * The next message. Null after the last one, and when none came for `idleMax`, which may be null to wait for ever.
     */
    A next(Duration idleMax) {
        await(() -> !messages.isEmpty() || status != null, idleMax);
        lock.lock();
        try {
            A message = messages.poll();
            if (message != null) call.request(1);
            return message;
        } finally {
            lock.unlock();
        }
    }

    /** Returns when the connection takes more, the call is over, or the call made no progress for `idleMax`. */
    void awaitReady(Duration idleMax) {
        await(() -> status != null || call.isReady(), idleMax);
    }

    /** Returns an object for the caller's stream to keep. The call is cancelled when that has become garbage. */
    Object cancelWhenDropped() {
        Object anchor = new Object();
        CLEANER.register(anchor, this::cancel);
        return anchor;
    }

    /** Like `isAnswered`, but waits for up to `nanos`. The call goes on either way. */
    boolean isAnsweredWithin(long nanos) {
        lock.lock();
        try {
            while (!isAnswered() && nanos > 0) nanos = changed.awaitNanos(nanos);
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
        } finally {
            lock.unlock();
        }
        return isAnswered();
    }

    /** Whether a message has come, or the call is over. */
    boolean isAnswered() {
        lock.lock();
        try {
            return status != null || !messages.isEmpty();
        } finally {
            lock.unlock();
        }
    }

    /** Whether a message has come. */
    boolean hasMessage() {
        lock.lock();
        try {
            return !messages.isEmpty();
        } finally {
            lock.unlock();
        }
    }

    /** Whether a wait took too long, so that this class cancelled the call. */
    boolean stalled() {
        return stalled;
    }

    /** The status with which the call ended. OK also while it runs. */
    Status status() {
        lock.lock();
        try {
            if (interrupt != null) return Status.CANCELLED.withCause(interrupt);
            return status == null ? Status.OK : status;
        } finally {
            lock.unlock();
        }
    }

    Metadata trailers() {
        return trailers;
    }

    private void await(BooleanSupplier holds, Duration idleMax) {
        // After an interrupt or a stall only the end of the call can follow.
        if (interrupt != null || stalled) return;
        long leftNanos = idleMax == null ? Long.MAX_VALUE : idleMax.toNanos();
        lock.lock();
        try {
            // Checked even when there is no need to wait, because an interrupt ends the call at once.
            if (Thread.interrupted()) throw new InterruptedException();
            while (!holds.getAsBoolean()) {
                if (leftNanos <= 0) {
                    stalled = true;
                    call.cancel("Nothing moved.", null);
                    return;
                }
                leftNanos = changed.awaitNanos(leftNanos);
            }
        } catch (InterruptedException interrupted) {
            interrupt = interrupted;
            Thread.currentThread().interrupt();
            call.cancel("The thread was interrupted.", interrupted);
        } finally {
            lock.unlock();
        }
    }

    private final class Listener extends ClientCall.Listener<A> {
        @Override
        public void onMessage(A message) {
            change(() -> messages.add(message));
        }

        @Override
        public void onReady() {
            change(() -> {});
        }

        @Override
        public void onClose(Status end, Metadata found) {
            change(() -> {
                status = end;
                trailers = found;
            });
        }

        private void change(Runnable step) {
            lock.lock();
            try {
                step.run();
                changed.signalAll();
            } finally {
                lock.unlock();
            }
        }
    }
}
