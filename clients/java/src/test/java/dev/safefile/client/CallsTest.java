package dev.safefile.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.safefile.v1.FileOpsServiceGrpc;
import dev.safefile.v1.MutationResult;
import dev.safefile.v1.Revision;
import dev.safefile.v1.WriteFileRequest;
import dev.safefile.v1.WriteFileResponse;
import io.grpc.Context;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import io.opentelemetry.api.trace.Span;
import io.opentelemetry.api.trace.SpanContext;
import io.opentelemetry.api.trace.TraceFlags;
import io.opentelemetry.api.trace.TraceState;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class CallsTest {
    private static final Metadata.Key<String> TRACEPARENT =
            Metadata.Key.of("traceparent", Metadata.ASCII_STRING_MARSHALLER);

    private final Deque<RuntimeException> failures = new ConcurrentLinkedDeque<>();
    private final List<WriteFileRequest> requests = new CopyOnWriteArrayList<>();
    private final CountDownLatch arrived = new CountDownLatch(1);
    private volatile boolean silent;
    private FakeServer fake;

    private final class Service extends FileOpsServiceGrpc.FileOpsServiceImplBase {
        @Override
        public void writeFile(WriteFileRequest request, StreamObserver<WriteFileResponse> answer) {
            requests.add(request);
            arrived.countDown();
            if (silent) return;
            if (!failures.isEmpty()) {
                answer.onError(failures.poll());
                return;
            }
            MutationResult.Builder result = MutationResult.newBuilder()
                    .setRevision(Revision.newBuilder().setRevision(7));
            answer.onNext(WriteFileResponse.newBuilder().setResult(result).build());
            answer.onCompleted();
        }
    }

    @BeforeEach
    void start() throws Exception {
        fake = new FakeServer(new Service());
    }

    @AfterEach
    void stop() {
        fake.close();
    }

    @Test
    void anErrorWithoutAnAnswerOfTheServiceLeavesItUnknown() {
        failures.add(Status.INTERNAL.asRuntimeException());
        var error = assertThrows(
                SafefileException.class,
                () -> fake.client.write("a", new byte[1], options -> options.requestId("mine")));
        assertEquals(Outcome.UNKNOWN, error.outcome().orElseThrow());
        assertEquals("mine", error.requestId().orElseThrow());
    }

    @Test
    void whatWasNeverSentChangedNothing() throws Exception {
        try (Socket nobody = refusing();
                SafefileClient alone = fake.client("127.0.0.1:" + nobody.getLocalPort())) {
            var error = assertThrows(SafefileException.class, () -> alone.write("a", new byte[1]));
            assertEquals(Status.Code.UNAVAILABLE, error.code());
            assertEquals(Outcome.NOT_COMMITTED, error.outcome().orElseThrow());
        }
    }

    @Test
    void anInterruptCancels() throws Exception {
        silent = true;
        AtomicReference<SafefileException> error = new AtomicReference<>();
        Thread thread = new Thread(
                () -> error.set(assertThrows(SafefileException.class, () -> fake.client.write("a", new byte[1]))));
        thread.start();
        arrived.await();
        thread.interrupt();
        thread.join();
        assertEquals(Status.Code.CANCELLED, error.get().code());
        assertEquals(Outcome.UNKNOWN, error.get().outcome().orElseThrow());
    }

    @Test
    void aCancelledContextCancels() throws Exception {
        silent = true;
        Context.CancellableContext context = Context.current().withCancellation();
        AtomicReference<SafefileException> error = new AtomicReference<>();
        Thread thread = new Thread(context.wrap(
                () -> error.set(assertThrows(SafefileException.class, () -> fake.client.write("a", new byte[1])))));
        thread.start();
        arrived.await();
        context.cancel(null);
        thread.join();
        assertEquals(Status.Code.CANCELLED, error.get().code());
        assertEquals(Outcome.UNKNOWN, error.get().outcome().orElseThrow());
    }

    @Test
    void aChangeThatALostLockCancelsMayHaveCommitted() throws Exception {
        silent = true;
        Context.CancellableContext context = Context.current().withCancellation();
        var write = context.call(() -> fake.client.async().write("a", new byte[1]));
        arrived.await();
        context.cancel(Failures.lockLost("l", "ran out", null));
        assertTrue(Failures.isLoss(Place.failureOf(write)));
        assertEquals(Outcome.UNKNOWN, Place.failureOf(write).outcome().orElseThrow());
    }

    @Test
    void whatWasCancelledBeforeIsNotSent() {
        Thread.currentThread().interrupt();
        var error = assertThrows(SafefileException.class, () -> fake.client.write("a", new byte[1]));
        assertTrue(Thread.interrupted());
        assertEquals(Outcome.NOT_COMMITTED, error.outcome().orElseThrow());
        assertEquals(0, requests.size());
    }

    @Test
    void theTraceTravels() {
        SpanContext remote = SpanContext.createFromRemoteParent(
                "0af7651916cd43dd8448eb211c80319c",
                "b7ad6b7169203331",
                TraceFlags.getSampled(),
                TraceState.getDefault());
        io.opentelemetry.context.Context.root()
                .with(Span.wrap(remote))
                .wrap((Runnable) () -> fake.client.write("a", new byte[1]))
                .run();
        fake.client.write("a", new byte[1]);
        assertEquals(
                "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01",
                fake.headers.get(0).get(TRACEPARENT));
        assertFalse(fake.headers.get(1).containsKey(TRACEPARENT));
    }

    /** A port that is bound but does not listen, so connections are refused and no other process can take it. */
    private static Socket refusing() throws Exception {
        Socket socket = new Socket();
        socket.bind(new InetSocketAddress("127.0.0.1", 0));
        return socket;
    }
}
