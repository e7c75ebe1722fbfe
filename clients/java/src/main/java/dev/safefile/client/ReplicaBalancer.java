package dev.safefile.client;

import io.grpc.ConnectivityState;
import io.grpc.ConnectivityStateInfo;
import io.grpc.EquivalentAddressGroup;
import io.grpc.LoadBalancer;
import io.grpc.LoadBalancerProvider;
import io.grpc.NameResolver;
import io.grpc.Status;
import io.grpc.SynchronizationContext.ScheduledHandle;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/**
 * A load-balancing policy that sends all calls to the first replica that completes a connection. grpc-java's pick_first
 * never leaves an open connection, and waits without a limit for a replica that accepts one and is silent.
 *
 * <pre>
 * IDLE               No subchannel exists. A call leads to `connect`.
 * CONNECTING         `connectNext` adds a subchannel for one replica after another. Calls wait.
 * TRANSIENT_FAILURE  All subchannels have failed, and go on trying. Calls fail.
 * READY              One subchannel is left. `leave`, GOAWAY or a broken connection lead to IDLE.
 * </pre>
 *
 * All state belongs to the channel's synchronization context.
 */
final class ReplicaBalancer extends LoadBalancer {
    static final String POLICY = "safefile_failover";
    static final NameResolver.Args.Key<Failover> FAILOVER = NameResolver.Args.Key.create("safefile-failover");

    /** How long an incomplete connection delays the next replica. */
    private static final int DELAY_MS = 500;
    /** The same for a client's first connection, during which the JVM loads classes. */
    private static final int FIRST_DELAY_MS = 1_000;
    /** How long an incomplete connection to the only address delays another one. */
    private static final int AGAIN_MS = 2_000;

    private final Helper helper;
    private final Failover failover;
    private final Deque<EquivalentAddressGroup> untried = new ArrayDeque<>();
    private final List<Subchannel> subchannels = new ArrayList<>();
    private final Set<Subchannel> failed = new HashSet<>();
    private Set<EquivalentAddressGroup> resolved = Set.of();
    private ConnectivityState state = ConnectivityState.CONNECTING;
    private int delayMs = FIRST_DELAY_MS;
    private ScheduledHandle delay;

    private ReplicaBalancer(Helper helper) {
        this.helper = helper;
        failover = helper.getNameResolverArgs().getArg(FAILOVER);
    }

    @Override
    public Status acceptResolvedAddresses(ResolvedAddresses found) {
        Set<EquivalentAddressGroup> before = resolved;
        resolved = Set.copyOf(found.getAddresses());
        failover.resolved(this, found.getAddresses());
        boolean isConnecting = state != ConnectivityState.READY && state != ConnectivityState.IDLE;
        if (isConnecting && !resolved.equals(before)) connect();
        return Status.OK;
    }

    /** Keeps the addresses of the last lookup, because a failover must work while DNS does not. */
    @Override
    public void handleNameResolutionError(Status error) {
        if (resolved.isEmpty()) report(ConnectivityState.TRANSIENT_FAILURE, call -> PickResult.withError(error));
    }

    @Override
    public void requestConnection() {
        if (state == ConnectivityState.IDLE) connect();
    }

    @Override
    public void shutdown() {
        state = ConnectivityState.SHUTDOWN;
        closeSubchannels();
    }

    /** For any thread. Calls under way at the replica go on, and its connection closes after the last one. */
    void leave(EquivalentAddressGroup replica) {
        helper.getSynchronizationContext().execute(() -> {
            if (subchannels.stream().anyMatch(each -> each.getAddresses().equals(replica))) disconnect();
        });
    }

    /** New subchannels have no reconnect backoff, so a replica that has come back is usable at once. */
    private void connect() {
        closeSubchannels();
        untried.addAll(failover.order());
        report(ConnectivityState.CONNECTING, call -> PickResult.withNoResult());
        connectNext();
    }

    private void connectNext() {
        if (delay != null) delay.cancel();
        if (untried.isEmpty()) return;
        Subchannel subchannel = helper.createSubchannel(
                CreateSubchannelArgs.newBuilder().setAddresses(untried.remove()).build());
        subchannels.add(subchannel);
        subchannel.start(change -> changed(subchannel, change));
        subchannel.requestConnection();
        // Queued behind the start of the connection, so that the delay counts from there.
        var context = helper.getSynchronizationContext();
        context.execute(() -> {
            if (delay != null) delay.cancel();
            var timer = helper.getScheduledExecutorService();
            if (!untried.isEmpty()) delay = context.schedule(this::connectNext, delayMs, TimeUnit.MILLISECONDS, timer);
            else if (resolved.size() == 1) {
                delay = context.schedule(this::connectAgain, AGAIN_MS, TimeUnit.MILLISECONDS, timer);
            }
        });
    }

    /** A balancer at the only address may have given the connection to a dead replica. */
    private void connectAgain() {
        if (state != ConnectivityState.CONNECTING) return;
        helper.refreshNameResolution();
        untried.addAll(resolved);
        connectNext();
    }

    private void changed(Subchannel subchannel, ConnectivityStateInfo change) {
        if (!subchannels.contains(subchannel)) return;
        switch (change.getState()) {
            case READY -> select(subchannel);
            case IDLE -> disconnect();
            case TRANSIENT_FAILURE -> {
                if (failed.add(subchannel)) connectNext();
                if (failed.size() < subchannels.size()) return;
                report(ConnectivityState.TRANSIENT_FAILURE, call -> PickResult.withError(change.getStatus()));
                helper.refreshNameResolution();
            }
            default -> {}
        }
    }

    private void select(Subchannel subchannel) {
        subchannels.remove(subchannel);
        closeSubchannels();
        subchannels.add(subchannel);
        delayMs = DELAY_MS;
        Peer replica = new Peer(subchannel.getAddresses(), subchannel.asChannel());
        failover.connected(replica);
        report(ConnectivityState.READY, call -> {
            // A repeat can come before `leave` has run. It waits for the next picker.
            if (!failover.uses(replica)) return PickResult.withNoResult();
            call.getCallOptions().getOption(Failover.REPLICA).set(replica);
            return PickResult.withSubchannel(subchannel);
        });
    }

    private void disconnect() {
        closeSubchannels();
        helper.refreshNameResolution();
        report(ConnectivityState.IDLE, call -> {
            helper.getSynchronizationContext().execute(this::requestConnection);
            return PickResult.withNoResult();
        });
    }

    private void closeSubchannels() {
        if (delay != null) delay.cancel();
        subchannels.forEach(Subchannel::shutdown);
        subchannels.clear();
        failed.clear();
        untried.clear();
    }

    private void report(ConnectivityState next, Function<PickSubchannelArgs, PickResult> pick) {
        state = next;
        helper.updateBalancingState(next, new SubchannelPicker() {
            @Override
            public PickResult pickSubchannel(PickSubchannelArgs call) {
                return pick.apply(call);
            }
        });
    }

    static final class Provider extends LoadBalancerProvider {
        @Override
        public boolean isAvailable() {
            return true;
        }

        /** gRPC's default. */
        @Override
        public int getPriority() {
            return 5;
        }

        @Override
        public String getPolicyName() {
            return POLICY;
        }

        @Override
        public LoadBalancer newLoadBalancer(Helper helper) {
            return new ReplicaBalancer(helper);
        }
    }
}
