package dev.safefile.client;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ChannelCredentials;
import io.grpc.Context;
import io.grpc.InsecureChannelCredentials;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ClientCalls;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;

/**
 * The connection to the service. Makes calls by the generated descriptors and turns their errors into
 * SafefileException.
 */
final class Connection implements AutoCloseable {
    final OwnLocks locks = new OwnLocks();
    final UpdateQueues updates = new UpdateQueues();
    /** That of the first connection. */
    final Failover failover;
    /** Set before leaders are told of the close, so that none stands again. */
    volatile boolean isClosing;

    private final ConnectionPool pool;
    private final RetryPolicy retry;
    private final boolean renewsToken;
    private final Runnable onRefused;
    private final ScheduledExecutorService reconnecting;

    Connection(ClientOptions options) {
        retry = options.retry;
        renewsToken = options.renewsToken;
        onRefused = options.onRefused;
        // A malformed address is refused before a thread is started.
        AddressList.target(options.addresses);
        CertificateFiles files = certificateFiles(options);
        ChannelCredentials credentials = files == null ? otherCredentials(options) : files.credentials();
        reconnecting = options.clock.timer("safefile-reconnect");
        long seed = ThreadLocalRandom.current().nextLong();
        pool = new ConnectionPool(() -> new ReplicaChannel(options, credentials, files, reconnecting, seed));
        failover = pool.first.failover;
    }

    /** Null when the options do not ask for TLS by files. Throws when the files cannot be used. */
    private static CertificateFiles certificateFiles(ClientOptions options) {
        boolean hasFiles = options.ca != null || options.certificate != null;
        if (hasFiles && options.credentials != null) {
            throw new IllegalArgumentException("give credentials, or the files ca and certificate, not both");
        }
        boolean isWanted = options.credentials == null && (hasFiles || options.serverName != null);
        return isWanted ? new CertificateFiles(options.ca, options.certificate, options.key) : null;
    }

    private static ChannelCredentials otherCredentials(ClientOptions options) {
        if (options.credentials != null) return options.credentials;
        if (options.token == null || AddressList.isLocal(options.addresses)) return InsecureChannelCredentials.create();
        throw new IllegalArgumentException("a token would travel to " + String.join(", ", options.addresses)
                + " as plain text, so nothing was sent: give ca or serverName");
    }

    /** The channel for generated stubs. */
    Channel channel() {
        return pool;
    }

    Retry retry() {
        return new Retry(retry, pool::reconnect)
                .following(failover, pool.first.openCalls::get)
                .renewingToken(renewsToken)
                .onRefused(onRefused);
    }

    boolean isClosed() {
        return pool.first.channel.isShutdown();
    }

    Future<?> after(Duration delay, Runnable work) {
        try {
            return reconnecting.schedule(work, delay.toNanos(), TimeUnit.NANOSECONDS);
        } catch (RejectedExecutionException closed) {
            throw Failures.own(Status.Code.CANCELLED, "The client was closed.", Map.of(), Outcome.NOT_COMMITTED);
        }
    }

    /** The current context with a deadline. The caller cancels it. */
    Context.CancellableContext limitedTo(Duration deadline) {
        try {
            return Context.current().withDeadlineAfter(deadline.toNanos(), TimeUnit.NANOSECONDS, reconnecting);
        } catch (RejectedExecutionException closed) {
            throw Failures.own(Status.Code.CANCELLED, "The client was closed.", Map.of(), Outcome.NOT_COMMITTED);
        }
    }

    /**
     * Makes a call with one answer, and repeats it while the service is UNAVAILABLE. `requestId` is null for a call
     * that changes nothing.
     */
    <Q, A> A unary(MethodDescriptor<Q, A> method, Q request, Duration deadline, String requestId) {
        Deadline end = Deadline.in(deadline);
        Retry attempts = retry();
        Q sent = locks.underHeld(request);
        while (true) {
            try {
                return once(method, sent, end, requestId);
            } catch (SafefileException failure) {
                attempts.after(locks.explained(failure, sent), end);
            }
        }
    }

    /** One attempt of `unary`. */
    <Q, A> A once(MethodDescriptor<Q, A> method, Q request, Deadline end, String requestId) {
        if (Failures.isCancelled()) throw Failures.cancelledBefore(requestId);
        Sent sent = new Sent();
        CallOptions options = CallOptions.DEFAULT
                .withDeadlineAfter(end.leftNanos(), TimeUnit.NANOSECONDS)
                .withStreamTracerFactory(sent);
        try {
            return ClientCalls.blockingUnaryCall(pool, method, options, request);
        } catch (StatusRuntimeException error) {
            throw Failures.of(error.getStatus(), error.getTrailers(), requestId, sent.any(), Outcome.UNKNOWN);
        }
    }

    /** Starts a call that sends or receives several messages. */
    <Q, A> MessageCall<Q, A> messages(MethodDescriptor<Q, A> method, CallOptions options, int prefetched) {
        Sent sent = new Sent();
        var requests = new CountingMarshaller<>(method.getRequestMarshaller());
        var counted = method.toBuilder(requests, method.getResponseMarshaller()).build();
        var replica = new AtomicReference<Peer>();
        var call = pool.newCall(counted, options.withStreamTracerFactory(sent).withOption(Failover.REPLICA, replica));
        return new MessageCall<>(call, sent, requests, prefetched, () -> pool.leave(replica.get()));
    }

    /** Opens a stream that can resume after a message. `idleMax` is null unless it has heartbeats. */
    <Q, A> Watch<A> watch(
            MethodDescriptor<Q, A> method,
            Function<String, Q> request,
            Function<A, String> positionOf,
            String from,
            Duration idleMax) {
        return new Watch<>(
                position -> {
                    // gRPC would answer UNAVAILABLE, and the watch would try for ever.
                    if (isClosed()) throw Failures.own(Status.Code.CANCELLED, "The client was closed.", Map.of(), null);
                    var options = CallOptions.DEFAULT.withOption(ConnectionPool.IS_ENDLESS, idleMax != null);
                    MessageCall<Q, A> call = messages(method, options, Watch.PREFETCHED);
                    call.send(request.apply(position));
                    call.end();
                    return call;
                },
                positionOf,
                retry(),
                from,
                idleMax);
    }

    /** Closes the connection. Changes under way finish. */
    @Override
    public void close() {
        reconnecting.shutdownNow();
        pool.close();
    }
}
