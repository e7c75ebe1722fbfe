package dev.safefile.client;

import io.grpc.ChannelCredentials;
import io.grpc.ConnectivityState;
import io.grpc.EquivalentAddressGroup;
import io.grpc.LoadBalancerRegistry;
import io.grpc.ManagedChannel;
import io.grpc.NameResolverRegistry;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.channel.ChannelOption;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/** A channel of gRPC with one connection at a time, which it makes anew and fails over by itself. */
final class ReplicaChannel {
    /** How long the connection of a health check stays open for the next one. */
    private static final int SPARE_SECONDS = 10;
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

    final ManagedChannel channel;
    final Failover failover;
    final AtomicInteger openCalls = new AtomicInteger();

    private final ChannelCredentials credentials;
    private final RetryPolicy retry;
    private final ScheduledExecutorService reconnecting;
    private long reconnectNanos;
    /** Set while the channel tries to connect. */
    private ScheduledFuture<?> readyTimer;

    /** `files` is null without TLS by files. `seed` gives the addresses of one name their order. */
    ReplicaChannel(
            ClientOptions options,
            ChannelCredentials credentials,
            CertificateFiles files,
            ScheduledExecutorService reconnecting,
            long seed) {
        this.credentials = credentials;
        this.reconnecting = reconnecting;
        retry = options.retry;
        String target = AddressList.target(options.addresses);
        failover = new Failover(reconnecting, this::channelTo, () -> channelTo(target, options));
        NettyChannelBuilder builder = NettyChannelBuilder.forTarget(target, credentials);
        if (files != null) builder.intercept(files);
        if (options.serverName != null) builder.overrideAuthority(options.serverName);
        if (options.token != null) builder.intercept(new Token(options.token));
        builder.setNameResolverArg(AddressList.LOOKUP, options.lookup)
                .setNameResolverArg(AddressList.SEED, seed)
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

    /**
     * A separate connection for a health check, which must not queue behind an upload. An out-of-band channel of gRPC
     * does not fit: its shutdown closes the transport factory that it shares with the main channel.
     */
    private ManagedChannel channelTo(EquivalentAddressGroup replica) {
        return NettyChannelBuilder.forAddress(replica.getAddresses().get(0), credentials.withoutBearerTokens())
                .overrideAuthority(channel.authority())
                .idleTimeout(SPARE_SECONDS, TimeUnit.SECONDS)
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
