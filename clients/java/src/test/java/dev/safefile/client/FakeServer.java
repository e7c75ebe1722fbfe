package dev.safefile.client;

import com.google.protobuf.Any;
import com.google.rpc.ErrorInfo;
import io.grpc.BindableService;
import io.grpc.ForwardingServerCall.SimpleForwardingServerCall;
import io.grpc.Metadata;
import io.grpc.Server;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.protobuf.StatusProto;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;

/** A local gRPC server whose answers each test defines. */
final class FakeServer implements AutoCloseable {
    /** Longer than a test may take. On a busy machine the first call of a JVM needs more than the default deadline. */
    private static final Duration PATIENCE = Duration.ofMinutes(10);

    static final RetryPolicy QUICK = new RetryPolicy(5, PATIENCE, Duration.ofMillis(1), Duration.ofMillis(10));

    final List<Metadata> headers = new CopyOnWriteArrayList<>();
    final FakeClock clock = new FakeClock();
    final Server server;
    final SafefileClient client;

    FakeServer(BindableService... services) throws IOException {
        this(new InetSocketAddress("127.0.0.1", 0), services);
    }

    FakeServer(InetSocketAddress address, BindableService... services) throws IOException {
        NettyServerBuilder builder = NettyServerBuilder.forAddress(address);
        for (BindableService service : services) builder.addService(service);
        server = builder.intercept(new ServerInterceptor() {
                    @Override
                    public <Q, A> ServerCall.Listener<Q> interceptCall(
                            ServerCall<Q, A> call, Metadata received, ServerCallHandler<Q, A> next) {
                        headers.add(received);
                        var versioned = new SimpleForwardingServerCall<>(call) {
                            @Override
                            public void sendHeaders(Metadata sent) {
                                sent.put(ReplicaVersion.HEADER, ReplicaVersion.VERSION);
                                super.sendHeaders(sent);
                            }
                        };
                        return next.startCall(versioned, received);
                    }
                })
                .build()
                .start();
        client = client(address());
    }

    /** A client with short pauses, the fake clock, and no limit of time that a test can reach. */
    SafefileClient client(String... addresses) {
        return SafefileClient.of(options -> {
            options.addresses(List.of(addresses))
                    .retry(QUICK)
                    .deadline(PATIENCE)
                    .idle(PATIENCE);
            options.clock = clock;
        });
    }

    String address() {
        var bound = (InetSocketAddress) server.getListenSockets().get(0);
        return bound.getHostString() + ":" + bound.getPort();
    }

    @Override
    public void close() {
        client.close();
        server.shutdownNow();
    }

    /** An error as the service sends it. */
    static StatusRuntimeException error(Status.Code code, String reason, Map<String, String> metadata) {
        ErrorInfo info = ErrorInfo.newBuilder()
                .setDomain("safefile")
                .setReason(reason)
                .putAllMetadata(metadata)
                .build();
        return StatusProto.toStatusRuntimeException(com.google.rpc.Status.newBuilder()
                .setCode(code.value())
                .setMessage("a sentence for people")
                .addDetails(Any.pack(info))
                .build());
    }
}
