package dev.safefile.client;

import dev.safefile.v1.LockServiceGrpc;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.Context;
import io.grpc.EquivalentAddressGroup;
import io.grpc.ForwardingClientCall.SimpleForwardingClientCall;
import io.grpc.ForwardingClientCallListener.SimpleForwardingClientCallListener;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;

/**
 * Keeps a client at one replica while that works, and moves it to the next one when a call is UNAVAILABLE or the
 * replica is silent. As an interceptor it sees the calls of generated stubs, too.
 */
final class Failover implements ClientInterceptor, SilenceDetector.Replicas<Peer> {
    /** Where the balancer records the replica of a call. Empty while the call has no connection. */
    static final CallOptions.Key<AtomicReference<Peer>> REPLICA = CallOptions.Key.create("safefile-replica");

    /** The least time between failovers at the only address, so that refused calls cause no flood of connections. */
    private static final Duration LEAVE_PAUSE = Duration.ofMillis(250);

    /** Cancelled when the client is closed. */
    final Context.CancellableContext closed = Context.ROOT.withCancellation();

    private final Set<OpenCall<?, ?>> calls = ConcurrentHashMap.newKeySet();
    private final SilenceDetector<Peer> silence;
    private final Function<EquivalentAddressGroup, ManagedChannel> connect;
    private final Supplier<ManagedChannel> connectByName;
    /** The channels of earlier health checks. After a GOAWAY or a failover, each check needs one. */
    private final Map<EquivalentAddressGroup, ManagedChannel> spares = new ConcurrentHashMap<>();
    /** The most recent failure is last. */
    private final List<EquivalentAddressGroup> failed = new ArrayList<>();

    private volatile List<EquivalentAddressGroup> replicas = List.of();
    private volatile ReplicaBalancer balancer;
    /** Where new calls go. It outlasts a broken connection, and is null from a failover to the next connection. */
    private volatile Peer present;

    private volatile long count;
    private Deadline nextLeave = Deadline.in(Duration.ZERO);

    /** `connect` opens a separate connection to a replica, and `connectByName` one after a new lookup. */
    Failover(
            ScheduledExecutorService timer,
            Function<EquivalentAddressGroup, ManagedChannel> connect,
            Supplier<ManagedChannel> connectByName) {
        this.connectByName = connectByName;
        this.connect = connect;
        silence = new SilenceDetector<>(this, timer);
    }

    /** How often the client has left a replica. */
    long count() {
        return count;
    }

    int replicaCount() {
        return replicas.size();
    }

    /** Whether the client has ever reached a replica. */
    synchronized boolean hasConnected() {
        return present != null || count > 0;
    }

    boolean uses(Peer peer) {
        return peer != null && peer == present;
    }

    private boolean isAt(EquivalentAddressGroup replica) {
        return present != null && replica.equals(present.address());
    }

    /** gRPC makes a new balancer after the channel was idle, so the order of the replicas is kept here. */
    synchronized void resolved(ReplicaBalancer by, List<EquivalentAddressGroup> found) {
        balancer = by;
        replicas = found.stream().distinct().toList();
        failed.retainAll(replicas);
        for (EquivalentAddressGroup address : spares.keySet()) {
            ManagedChannel gone = replicas.contains(address) ? null : spares.remove(address);
            if (gone != null) gone.shutdownNow();
        }
    }

    /** The order in which to connect: the present replica first, and the failed ones last. */
    synchronized List<EquivalentAddressGroup> order() {
        return replicas.stream()
                .sorted(Comparator.comparingInt(each -> isAt(each) ? Integer.MIN_VALUE : failed.indexOf(each)))
                .toList();
    }

    synchronized void connected(Peer replica) {
        // After GOAWAY the client can reach the next replica before any call has failed.
        if (present != null && !isAt(replica.address())) demotePresent();
        present = replica;
    }

    /** Does nothing when the client has left that connection, so calls that fail together cause one failover. */
    void leave(Peer replica) {
        synchronized (this) {
            if (!uses(replica) || (isOnly(replica) && nextLeave.leftNanos() > 0)) return;
            nextLeave = Deadline.in(LEAVE_PAUSE);
            demotePresent();
        }
        balancer.leave(replica.address());
    }

    private void demotePresent() {
        failed.remove(present.address());
        failed.add(present.address());
        present = null;
        count++;
    }

    @Override
    public boolean isOnly(Peer replica) {
        return replicas.equals(List.of(replica.address()));
    }

    @Override
    public boolean hasOpenCalls() {
        return !calls.isEmpty();
    }

    @Override
    public List<Peer> awaited() {
        return calls.stream()
                .filter(call -> call.abandoned == null)
                .map(call -> call.replica.get())
                .filter(Objects::nonNull)
                .toList();
    }

    @Override
    public Runnable check(Peer replica, Runnable onAnswer) {
        // After a GOAWAY the connection takes no check. At the only address, keepalive then guards its calls.
        return HealthCheck.probe(
                replica.channel(), isOnly(replica) ? any -> true : HealthCheck::isFromReplica, onAnswer);
    }

    @Override
    public Runnable checkApart(Peer replica, Runnable onAnswer) {
        EquivalentAddressGroup address = replica.address();
        ManagedChannel channel = Objects.requireNonNullElseGet(spares.remove(address), () -> connect.apply(address));
        AtomicBoolean works = new AtomicBoolean();
        Predicate<Status> counts = status -> {
            works.set(HealthCheck.isFromReplica(status));
            return HealthCheck.showsLife(status);
        };
        HealthCheck.probe(channel, counts, onAnswer);
        return () -> {
            if (!works.get() || spares.putIfAbsent(address, channel) != null || closed.isCancelled()) {
                channel.shutdownNow();
            }
        };
    }

    @Override
    public Runnable checkAnew(Runnable onAnswer) {
        ManagedChannel channel = connectByName.get();
        HealthCheck.probe(channel, HealthCheck::isFromReplica, onAnswer);
        return channel::shutdownNow;
    }

    @Override
    public void onSilent(Peer replica) {
        leave(replica);
        String problem = "The replica at " + replica.address().getAddresses().get(0) + " was silent.";
        for (OpenCall<?, ?> call : calls) {
            if (replica.equals(call.replica.get())) call.abandon(Status.UNAVAILABLE.withDescription(problem));
        }
    }

    /** Ends the calls that may last for ever. Changes finish, so that their callers learn the outcome. */
    void close() {
        closed.cancel(null);
        silence.stop();
        spares.values().forEach(ManagedChannel::shutdownNow);
        for (OpenCall<?, ?> call : calls) {
            if (call.endsAtClose) call.abandon(Status.CANCELLED.withDescription("The client was closed."));
        }
    }

    @Override
    public <Q, A> ClientCall<Q, A> interceptCall(MethodDescriptor<Q, A> method, CallOptions options, Channel next) {
        AtomicReference<Peer> replica = Objects.requireNonNullElseGet(options.getOption(REPLICA), AtomicReference::new);
        boolean endsAtClose = method.getType() == MethodDescriptor.MethodType.SERVER_STREAMING
                || method == LockServiceGrpc.getAcquireLockMethod();
        return new OpenCall<>(next.newCall(method, options.withOption(REPLICA, replica)), method, replica, endsAtClose);
    }

    /** gRPC throws when a cancelled call sends, so sending is synchronized with `abandon`. */
    private final class OpenCall<Q, A> extends SimpleForwardingClientCall<Q, A> {
        final MethodDescriptor<Q, A> method;
        final AtomicReference<Peer> replica;
        final boolean endsAtClose;
        /** The status to report, once the call was cancelled because of silence, `close` or an older replica. */
        volatile Status abandoned;

        OpenCall(
                ClientCall<Q, A> call,
                MethodDescriptor<Q, A> method,
                AtomicReference<Peer> replica,
                boolean endsAtClose) {
            super(call);
            this.method = method;
            this.endsAtClose = endsAtClose;
            this.replica = replica;
        }

        @Override
        public synchronized void start(Listener<A> listener, Metadata headers) {
            Listener<A> observer = new SimpleForwardingClientCallListener<>(listener) {
                private boolean wasReady;
                private boolean isOutdated;
                private boolean isRefused;

                @Override
                public void onHeaders(Metadata received) {
                    isOutdated = ReplicaVersion.isOutdated(method, received);
                    super.onHeaders(received);
                }

                /** From the second time on, a message that had to wait was taken. A health check may wait behind it. */
                @Override
                public void onReady() {
                    Peer at = replica.get();
                    if (wasReady && at != null && isOnly(at)) silence.heard(at);
                    wasReady = true;
                    super.onReady();
                }

                @Override
                public void onMessage(A message) {
                    silence.heard(replica.get());
                    isRefused = isOutdated;
                    if (isRefused) abandon(ReplicaVersion.OUTDATED);
                    else super.onMessage(message);
                }

                @Override
                public void onClose(Status status, Metadata trailers) {
                    calls.remove(OpenCall.this);
                    if (abandoned == null) ended(status, trailers);
                    boolean isAbandoned = abandoned != null && status.getCode() == Status.Code.CANCELLED;
                    if (isRefused) super.onClose(ReplicaVersion.OUTDATED, new Metadata());
                    else super.onClose(isAbandoned ? abandoned : status, trailers);
                }
            };
            calls.add(this);
            try {
                super.start(observer, headers);
            } catch (RuntimeException notStarted) {
                calls.remove(this);
                throw notStarted;
            }
            silence.start();
        }

        @Override
        public synchronized void sendMessage(Q message) {
            if (abandoned == null) super.sendMessage(message);
        }

        @Override
        public synchronized void halfClose() {
            if (abandoned == null) super.halfClose();
        }

        void abandon(Status status) {
            synchronized (this) {
                abandoned = status;
            }
            cancel(status.getDescription(), null);
        }

        private void ended(Status status, Metadata trailers) {
            Peer at = replica.get();
            if (at == null) return;
            Status.Code code = status.isOk()
                    ? Status.Code.OK
                    : ErrorDetails.of(status, trailers).code();
            if (code == Status.Code.DEADLINE_EXCEEDED || code == Status.Code.CANCELLED) silence.expect(at);
            else silence.heard(at);
            if (code == Status.Code.UNAVAILABLE) leave(at);
        }
    }
}
