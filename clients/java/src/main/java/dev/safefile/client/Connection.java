package dev.safefile.client;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ConnectivityState;
import io.grpc.Context;
import io.grpc.ManagedChannel;
import io.grpc.MethodDescriptor;
import io.grpc.NameResolverRegistry;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.channel.ChannelOption;
import io.grpc.stub.ClientCalls;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;

/**
 * The connection to the service. Makes calls by the generated descriptors and turns their errors into
 * SafefileException.
 */
final class Connection implements AutoCloseable {
    /** A page of 1,000 long paths fits. A larger message does not come from this service. */
    private static final int MESSAGE_BYTES_MAX = 16 * 1024 * 1024;
    /** A dead connection is noticed after the sum of both times, even by a stream on which the client only listens. */
    private static final int KEEPALIVE_SECONDS = 30;

    private static final int KEEPALIVE_ANSWER_SECONDS_MAX = 15;
    /** After this time without a connection, the next address is tried. */
    private static final int CONNECT_MS_MAX = 5_000;

    /** How long the channel may try without becoming ready. gRPC has no limit for a server that accepts and is silent. */
    private static final int READY_MS_MAX = 2 * CONNECT_MS_MAX;

    static {
        NameResolverRegistry.getDefaultRegistry().register(new AddressList());
    }

    final OwnLocks locks = new OwnLocks();

    private final ManagedChannel channel;
    private final RetryPolicy retry;
    private final boolean renewsToken;
    private final Runnable onRefused;
    private final ScheduledExecutorService reconnecting;
    private final AtomicInteger skipped = new AtomicInteger();
    private long reconnectNanos;
    /** Set while the channel tries to connect. */
    private ScheduledFuture<?> readyTimer;

    Connection(ClientOptions options) {
        retry = options.retry;
        renewsToken = options.renewsToken;
        onRefused = options.onRefused;
        channel = builder(options)
                .setNameResolverArg(AddressList.SKIPPED, skipped)
                .intercept(new TraceContext())
                .maxInboundMessageSize(MESSAGE_BYTES_MAX)
                .flowControlWindow(options.receiveBytes)
                .keepAliveTime(KEEPALIVE_SECONDS, TimeUnit.SECONDS)
                .keepAliveTimeout(KEEPALIVE_ANSWER_SECONDS_MAX, TimeUnit.SECONDS)
                .withOption(ChannelOption.CONNECT_TIMEOUT_MILLIS, CONNECT_MS_MAX)
                // Repeats are made in Retry, which knows request ids and outcomes.
                .disableRetry()
                .disableServiceConfigLookUp()
                .build();
        reconnecting = options.clock.timer("safefile-reconnect");
        watchState();
    }

    /** A channel with the certificates and tokens of the options. Throws when they cannot be used. */
    private static NettyChannelBuilder builder(ClientOptions options) {
        String target = AddressList.target(options.addresses);
        boolean hasFiles = options.ca != null || options.certificate != null;
        if (hasFiles && options.credentials != null) {
            throw new IllegalArgumentException("give credentials, or the files ca and certificate, not both");
        }
        NettyChannelBuilder builder;
        if (options.credentials != null) {
            builder = NettyChannelBuilder.forTarget(target, options.credentials);
        } else if (hasFiles || options.serverName != null) {
            CertificateFiles files = new CertificateFiles(options.ca, options.certificate, options.key);
            builder = NettyChannelBuilder.forTarget(target, files.credentials()).intercept(files);
        } else if (options.token == null || AddressList.isLocal(options.addresses)) {
            builder = NettyChannelBuilder.forTarget(target).usePlaintext();
        } else {
            throw new IllegalArgumentException("a token would travel to " + String.join(", ", options.addresses)
                    + " as plain text, so nothing was sent: give ca or serverName");
        }
        if (options.serverName != null) builder.overrideAuthority(options.serverName);
        return options.token == null ? builder : builder.intercept(new Token(options.token));
    }

    /** The channel for generated stubs. */
    Channel channel() {
        return channel;
    }

    Retry retry() {
        return new Retry(retry, channel::resetConnectBackoff)
                .renewingToken(renewsToken)
                .onRefused(onRefused);
    }

    boolean isClosed() {
        return channel.isShutdown();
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

    private <Q, A> A once(MethodDescriptor<Q, A> method, Q request, Deadline end, String requestId) {
        if (Failures.isCancelled()) throw Failures.cancelledBefore(requestId);
        Sent sent = new Sent();
        CallOptions options = CallOptions.DEFAULT
                .withDeadlineAfter(end.leftNanos(), TimeUnit.NANOSECONDS)
                .withStreamTracerFactory(sent);
        try {
            return ClientCalls.blockingUnaryCall(channel, method, options, request);
        } catch (StatusRuntimeException error) {
            throw Failures.of(error.getStatus(), error.getTrailers(), requestId, sent.any(), Outcome.UNKNOWN);
        }
    }

    /** Starts a call that sends or receives several messages. */
    <Q, A> MessageCall<Q, A> messages(MethodDescriptor<Q, A> method, CallOptions options, int prefetched) {
        Sent sent = new Sent();
        var requests = new CountingMarshaller<>(method.getRequestMarshaller());
        var counted = method.toBuilder(requests, method.getResponseMarshaller()).build();
        return new MessageCall<>(
                channel.newCall(counted, options.withStreamTracerFactory(sent)), sent, requests, prefetched);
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
                    if (channel.isShutdown())
                        throw Failures.own(Status.Code.CANCELLED, "The client was closed.", Map.of(), null);
                    MessageCall<Q, A> call = messages(method, CallOptions.DEFAULT, Watch.PREFETCHED);
                    call.send(request.apply(position));
                    call.end();
                    return call;
                },
                positionOf,
                retry(),
                from,
                idleMax);
    }

    /** Closes the connection. Calls under way finish. */
    @Override
    public void close() {
        channel.shutdown();
        reconnecting.shutdownNow();
    }

    /**
     * Reconnects after pauses that double between the bounds of the policy. gRPC's own pauses grow from a second to
     * minutes, and a restarted server would seem UNAVAILABLE for that long.
     */
    private synchronized void watchState() {
        ConnectivityState state = channel.getState(false);
        if (state == ConnectivityState.SHUTDOWN) return;
        if (state == ConnectivityState.TRANSIENT_FAILURE) reconnectLater();
        else if (state == ConnectivityState.READY) reconnectNanos = 0;
        timeConnecting(state);
        channel.notifyWhenStateChanged(state, this::watchState);
    }

    private void timeConnecting(ConnectivityState state) {
        if (state == ConnectivityState.READY) skipped.set(0);
        if (state == ConnectivityState.READY || state == ConnectivityState.IDLE) {
            if (readyTimer != null) readyTimer.cancel(false);
            readyTimer = null;
        } else if (readyTimer == null) startReadyTimer();
    }

    private void startReadyTimer() {
        try {
            readyTimer = reconnecting.schedule(this::skipAddress, READY_MS_MAX, TimeUnit.MILLISECONDS);
        } catch (RejectedExecutionException closed) {
            // The client was closed, so the connection is not needed.
        }
    }

    /** Begins again at the next address. The kernel accepts connections for a replica that is frozen. */
    private synchronized void skipAddress() {
        if (readyTimer == null) return;
        startReadyTimer();
        skipped.incrementAndGet();
        channel.enterIdle();
    }

    private synchronized void reconnectLater() {
        long least = Math.max(1, retry.backoffMin().toNanos());
        reconnectNanos = Math.max(least, Math.min(retry.backoffMax().toNanos(), reconnectNanos * 2));
        try {
            reconnecting.schedule(this::reconnect, reconnectNanos, TimeUnit.NANOSECONDS);
        } catch (RejectedExecutionException closed) {
            // The client was closed, so the connection is not needed.
        }
    }

    private void reconnect() {
        if (channel.getState(false) != ConnectivityState.TRANSIENT_FAILURE) return;
        channel.resetConnectBackoff();
        // The state does not change until an address answers, so no callback would begin the next pause.
        reconnectLater();
    }
}
