package dev.safefile.client;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ChannelCredentials;
import io.grpc.ConnectivityState;
import io.grpc.Context;
import io.grpc.EquivalentAddressGroup;
import io.grpc.InsecureChannelCredentials;
import io.grpc.LoadBalancerRegistry;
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
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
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
    /** After this time without a connection, an address has failed. */
    private static final int CONNECT_MS_MAX = 5_000;

    /** How long the channel may try without becoming ready. gRPC has no limit for a server that accepts and is silent. */
    private static final int READY_MS_MAX = 2 * CONNECT_MS_MAX;

    static {
        NameResolverRegistry.getDefaultRegistry().register(new AddressList());
        LoadBalancerRegistry.getDefaultRegistry().register(new ReplicaBalancer.Provider());
    }

    final OwnLocks locks = new OwnLocks();
    final UpdateQueues updates = new UpdateQueues();
    final Failover failover;
    /** Set before leaders are told of the close, so that none stands again. */
    volatile boolean isClosing;

    private final ManagedChannel channel;
    private final ChannelCredentials credentials;
    private final RetryPolicy retry;
    private final boolean renewsToken;
    private final Runnable onRefused;
    private final ScheduledExecutorService reconnecting;
    private long reconnectNanos;
    /** Set while the channel tries to connect. */
    private ScheduledFuture<?> readyTimer;

    Connection(ClientOptions options) {
        retry = options.retry;
        renewsToken = options.renewsToken;
        onRefused = options.onRefused;
        String target = AddressList.target(options.addresses);
        CertificateFiles files = certificateFiles(options);
        credentials = files == null ? otherCredentials(options) : files.credentials();
        reconnecting = options.clock.timer("safefile-reconnect");
        failover = new Failover(reconnecting, this::channelTo, () -> channelTo(target, options));
        NettyChannelBuilder builder = NettyChannelBuilder.forTarget(target, credentials);
        if (files != null) builder.intercept(files);
        if (options.serverName != null) builder.overrideAuthority(options.serverName);
        if (options.token != null) builder.intercept(new Token(options.token));
        builder.setNameResolverArg(AddressList.LOOKUP, options.lookup)
                .setNameResolverArg(ReplicaBalancer.FAILOVER, failover)
                .intercept(failover, new TraceContext())
                .maxInboundMessageSize(MESSAGE_BYTES_MAX)
                .flowControlWindow(options.receiveBytes)
                .keepAliveTime(KEEPALIVE_SECONDS, TimeUnit.SECONDS)
                .keepAliveTimeout(KEEPALIVE_ANSWER_SECONDS_MAX, TimeUnit.SECONDS)
                .withOption(ChannelOption.CONNECT_TIMEOUT_MILLIS, CONNECT_MS_MAX);
        options.channel.accept(builder);
        channel = builder.defaultLoadBalancingPolicy(ReplicaBalancer.POLICY)
                // Repeats are made in Retry, which knows request ids and outcomes.
                .disableRetry()
                .disableServiceConfigLookUp()
                .build();
        watchState();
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

    /**
     * A separate connection for a health check, which must not queue behind an upload. An out-of-band channel of gRPC
     * does not fit: its shutdown closes the transport factory that it shares with the main channel.
     */
    private ManagedChannel channelTo(EquivalentAddressGroup replica) {
        return NettyChannelBuilder.forAddress(replica.getAddresses().get(0), credentials.withoutBearerTokens())
                .overrideAuthority(channel.authority())
                .disableRetry()
                .build();
    }

    private ManagedChannel channelTo(String target, ClientOptions options) {
        return NettyChannelBuilder.forTarget(target, credentials.withoutBearerTokens())
                .setNameResolverArg(AddressList.LOOKUP, options.lookup)
                .overrideAuthority(channel.authority())
                .disableRetry()
                .build();
    }

    /** The channel for generated stubs. */
    Channel channel() {
        return channel;
    }

    Retry retry() {
        return new Retry(retry, channel::resetConnectBackoff)
                .following(failover)
                .renewingToken(renewsToken)
                .onRefused(onRefused);
    }

    boolean isClosed() {
        return channel.isShutdown();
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
        var replica = new AtomicReference<Peer>();
        var call =
                channel.newCall(counted, options.withStreamTracerFactory(sent).withOption(Failover.REPLICA, replica));
        return new MessageCall<>(call, sent, requests, prefetched, () -> failover.leave(replica.get()));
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

    /** Closes the connection. Changes under way finish. */
    @Override
    public void close() {
        channel.shutdown();
        reconnecting.shutdownNow();
        failover.close();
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
        if (state == ConnectivityState.READY || state == ConnectivityState.IDLE) {
            if (readyTimer != null) readyTimer.cancel(false);
            readyTimer = null;
        } else if (readyTimer == null) startReadyTimer();
    }

    private void startReadyTimer() {
        try {
            readyTimer = reconnecting.schedule(this::connectAnew, READY_MS_MAX, TimeUnit.MILLISECONDS);
        } catch (RejectedExecutionException closed) {
            // The client was closed, so the connection is not needed.
        }
    }

    /** Drops the incomplete connections. The kernel accepts connections for a replica that is frozen. */
    private synchronized void connectAnew() {
        if (readyTimer == null) return;
        startReadyTimer();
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
