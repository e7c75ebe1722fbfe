package dev.safefile.client;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.EquivalentAddressGroup;
import io.grpc.ForwardingClientCall.SimpleForwardingClientCall;
import io.grpc.ForwardingClientCallListener.SimpleForwardingClientCallListener;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;

/**
 * Keeps a client at one replica while that works, and moves it to the next one when a call is UNAVAILABLE or the
 * replica is silent. As an interceptor it sees the calls of generated stubs, too.
 */
final class Failover implements ClientInterceptor, SilenceDetector.Replicas<EquivalentAddressGroup> {
    /** Where the balancer records the replica of a call. Empty while the call has no connection. */
    static final CallOptions.Key<AtomicReference<EquivalentAddressGroup>> REPLICA =
            CallOptions.Key.create("safefile-replica");

    private final Set<OpenCall<?, ?>> calls = ConcurrentHashMap.newKeySet();
    private final SilenceDetector<EquivalentAddressGroup> silence;
    private final Function<EquivalentAddressGroup, ManagedChannel> connect;
    /** The most recent failure is last. */
    private final List<EquivalentAddressGroup> failed = new ArrayList<>();

    private volatile List<EquivalentAddressGroup> replicas = List.of();
    private volatile ReplicaBalancer balancer;
    /** Where new calls go. It outlasts a broken connection, and is null from a failover to the next connection. */
    private volatile EquivalentAddressGroup present;

    private volatile long count;

    /** `connect` opens a separate connection to a replica. */
    Failover(ScheduledExecutorService timer, Function<EquivalentAddressGroup, ManagedChannel> connect) {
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

    boolean isAt(EquivalentAddressGroup replica) {
        return replica.equals(present);
    }

    /** gRPC makes a new balancer after the channel was idle, so the order of the replicas is kept here. */
    synchronized void resolved(ReplicaBalancer by, List<EquivalentAddressGroup> found) {
        balancer = by;
        replicas = found.stream().distinct().toList();
        failed.retainAll(replicas);
    }

    /** The order in which to connect: the present replica first, and the failed ones last. */
    synchronized List<EquivalentAddressGroup> order() {
        return replicas.stream()
                .sorted(Comparator.comparingInt(each -> isAt(each) ? Integer.MIN_VALUE : failed.indexOf(each)))
                .toList();
    }

    synchronized void connected(EquivalentAddressGroup replica) {
        // After GOAWAY the client can reach the next replica before any call has failed.
        if (present != null && !isAt(replica)) demotePresent();
        present = replica;
    }

    /** Does nothing when the client has left that replica already, so calls that fail together cause one failover. */
    void leave(EquivalentAddressGroup replica) {
        synchronized (this) {
            if (!hasAlternative(replica) || !isAt(replica)) return;
            demotePresent();
        }
        balancer.leave(replica);
    }

    private void demotePresent() {
        failed.remove(present);
        failed.add(present);
        present = null;
        count++;
    }

    private boolean hasAlternative(EquivalentAddressGroup replica) {
        return replica != null && (replicas.size() > 1 || !replicas.contains(replica));
    }

    @Override
    public boolean hasOpenCalls() {
        return !calls.isEmpty();
    }

    @Override
    public List<EquivalentAddressGroup> awaited() {
        return calls.stream()
                .filter(call -> call.abandoned == null)
                .map(call -> call.replica.get())
                .filter(this::hasAlternative)
                .toList();
    }

    @Override
    public Runnable check(EquivalentAddressGroup replica, Runnable onAnswer) {
        ManagedChannel channel = connect.apply(replica);
        HealthCheck.probe(channel, onAnswer);
        return channel::shutdownNow;
    }

    @Override
    public void onSilent(EquivalentAddressGroup replica) {
        if (!hasAlternative(replica)) return;
        leave(replica);
        String problem = "The replica at " + replica.getAddresses().get(0) + " was silent for "
                + SilenceDetector.SILENT_MS + " ms.";
        for (OpenCall<?, ?> call : calls) {
            if (replica.equals(call.replica.get())) call.abandon(problem);
        }
    }

    void close() {
        silence.stop();
    }

    @Override
    public <Q, A> ClientCall<Q, A> interceptCall(MethodDescriptor<Q, A> method, CallOptions options, Channel next) {
        AtomicReference<EquivalentAddressGroup> replica =
                Objects.requireNonNullElseGet(options.getOption(REPLICA), AtomicReference::new);
        return new OpenCall<>(next.newCall(method, options.withOption(REPLICA, replica)), replica);
    }

    /** gRPC throws when a cancelled call sends, so sending is synchronized with `abandon`. */
    private final class OpenCall<Q, A> extends SimpleForwardingClientCall<Q, A> {
        final AtomicReference<EquivalentAddressGroup> replica;
        /** The status to report, once the call was cancelled because of silence. */
        volatile Status abandoned;

        OpenCall(ClientCall<Q, A> call, AtomicReference<EquivalentAddressGroup> replica) {
            super(call);
            this.replica = replica;
        }

        @Override
        public synchronized void start(Listener<A> listener, Metadata headers) {
            Listener<A> observer = new SimpleForwardingClientCallListener<>(listener) {
                @Override
                public void onMessage(A message) {
                    silence.heard(replica.get());
                    super.onMessage(message);
                }

                @Override
                public void onClose(Status status, Metadata trailers) {
                    calls.remove(OpenCall.this);
                    if (abandoned == null) ended(status, trailers);
                    boolean isAbandoned = abandoned != null && status.getCode() == Status.Code.CANCELLED;
                    super.onClose(isAbandoned ? abandoned : status, trailers);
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

        void abandon(String problem) {
            synchronized (this) {
                abandoned = Status.UNAVAILABLE.withDescription(problem);
            }
            cancel(problem, null);
        }

        private void ended(Status status, Metadata trailers) {
            EquivalentAddressGroup at = replica.get();
            if (!hasAlternative(at)) return;
            Status.Code code = status.isOk()
                    ? Status.Code.OK
                    : ErrorDetails.of(status, trailers).code();
            if (code == Status.Code.DEADLINE_EXCEEDED || code == Status.Code.CANCELLED) silence.expect(at);
            else silence.heard(at);
            if (code == Status.Code.UNAVAILABLE) leave(at);
        }
    }
}
