package dev.safefile.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.safefile.v1.FileOpsServiceGrpc;
import dev.safefile.v1.WriteFileRequest;
import dev.safefile.v1.WriteFileResponse;
import io.grpc.Metadata;
import io.grpc.Server;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.MetadataUtils;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** One name with three addresses. */
class FailoverTest {
    private static final Metadata.Key<String> TENANT = Metadata.Key.of("tenant", Metadata.ASCII_STRING_MARSHALLER);
    private static final Metadata.Key<String> AGENT = Metadata.Key.of("user-agent", Metadata.ASCII_STRING_MARSHALLER);

    private final FakeServer[] replicas = new FakeServer[3];
    private final Set<Integer> refusing = ConcurrentHashMap.newKeySet();
    private final AtomicInteger lookups = new AtomicInteger();
    private volatile boolean isDnsDown;
    private int port;
    private SafefileClient client;

    private static InetAddress host(int index) throws UnknownHostException {
        return InetAddress.getByName("127.0.0." + (index + 2));
    }

    private void startReplica(int index) throws IOException {
        var files = new FileOpsServiceGrpc.FileOpsServiceImplBase() {
            @Override
            public void writeFile(WriteFileRequest request, StreamObserver<WriteFileResponse> answer) {
                if (refusing.contains(index)) {
                    answer.onError(Status.UNAVAILABLE.asRuntimeException());
                    return;
                }
                var response = WriteFileResponse.newBuilder();
                response.getResultBuilder().getRevisionBuilder().setRevision(index);
                answer.onNext(response.build());
                answer.onCompleted();
            }
        };
        replicas[index] = new FakeServer(new InetSocketAddress(host(index), port), files);
        port = replicas[index].server.getPort();
    }

    /** Returns the index of the replica that took the write. */
    private int write() {
        return (int) client.write("a", new byte[1]).getRevision().getRevision();
    }

    @BeforeEach
    void start() throws IOException {
        for (int index = 0; index < replicas.length; index++) startReplica(index);
        Metadata tenant = new Metadata();
        tenant.put(TENANT, "shop");
        // A pause would be longer than the deadline, so a call that needs one fails.
        Duration pause = Duration.ofHours(1);
        client = SafefileClient.of(options -> {
            options.addresses(List.of("replicas.test:" + port))
                    .deadline(Duration.ofMinutes(2))
                    .retry(new RetryPolicy(5, pause, pause, pause))
                    .interceptors(MetadataUtils.newAttachHeadersInterceptor(tenant))
                    .channel(builder -> builder.userAgent("mine").offloadExecutor(Runnable::run));
            options.lookup = name -> {
                lookups.incrementAndGet();
                if (isDnsDown) throw new UnknownHostException(name);
                return new InetAddress[] {host(0), host(1), host(2)};
            };
        });
    }

    @AfterEach
    void stop() {
        client.close();
        for (FakeServer replica : replicas) replica.close();
    }

    @Test
    void aRepeatMovesOnWithTheCallersOptionsEvenWhileDnsIsDown() {
        int first = write();
        int last = (first + 2) % 3;
        isDnsDown = true;
        refusing.addAll(List.of(first, (first + 1) % 3));
        assertEquals(last, write());
        assertTrue(lookups.get() > 1);
        refusing.clear();
        assertEquals(last, write());
        assertEquals("shop", replicas[last].headers.get(0).get(TENANT));
        assertTrue(replicas[last].headers.get(0).get(AGENT).startsWith("mine"));
    }

    @Test
    void theClientsOfOneNameSpread() {
        Set<Long> used = ConcurrentHashMap.newKeySet();
        for (int count = 0; count < 100 && used.size() < replicas.length; count++) {
            try (SafefileClient other = SafefileClient.of(options -> {
                options.addresses(List.of("replicas.test:" + port));
                options.lookup = name -> new InetAddress[] {host(0), host(1), host(2)};
            })) {
                used.add(other.write("a", new byte[1]).getRevision().getRevision());
            }
        }
        assertEquals(replicas.length, used.size());
    }

    @Test
    void generatedStubsFailOver() {
        refusing.add(write());
        var stub = FileOpsServiceGrpc.newBlockingStub(client.channel());
        assertThrows(StatusRuntimeException.class, () -> stub.writeFile(WriteFileRequest.getDefaultInstance()));
        stub.writeFile(WriteFileRequest.getDefaultInstance());
    }

    @Test
    void restartsUnderLoadNeedNoPause() throws Exception {
        for (int round = 0; round < 12; round++) {
            int present = write();
            var writes = Stream.generate(() -> client.async().write("a", new byte[1]))
                    .limit(16)
                    .toList();
            Server server = replicas[present].server;
            if (round % 2 == 0) server.shutdown();
            else server.shutdownNow();
            for (var each : writes) each.get();
            server.awaitTermination();
            write();
            replicas[present].close();
            startReplica(present);
        }
    }
}
