package dev.safefile.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.safefile.v1.FileOpsServiceGrpc;
import dev.safefile.v1.WriteFileRequest;
import dev.safefile.v1.WriteFileResponse;
import io.grpc.Context;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class AsyncClientTest {
    @Test
    void aCancelledFutureEndsItsCall() throws Exception {
        CountDownLatch begun = new CountDownLatch(1);
        CountDownLatch cancelled = new CountDownLatch(1);
        var files = new FileOpsServiceGrpc.FileOpsServiceImplBase() {
            @Override
            public void writeFile(WriteFileRequest request, StreamObserver<WriteFileResponse> answers) {
                Context.current().addListener(ended -> cancelled.countDown(), Runnable::run);
                begun.countDown();
            }
        };
        try (FakeServer server = new FakeServer(files)) {
            var future = server.client.async().write("a", new byte[1]);
            begun.await();
            assertFalse(future.isDone());
            future.cancel(true);
            assertTrue(cancelled.await(1, TimeUnit.MINUTES));
        }
    }

    @Test
    void aCallThatCannotBeginSendsNothing() throws IOException {
        try (FakeServer server = new FakeServer()) {
            Executor full = task -> {
                throw new RejectedExecutionException();
            };
            assertEquals(
                    Status.Code.RESOURCE_EXHAUSTED,
                    Place.failureOf(server.client.async(full).remove("a")).code());
            Queue<Runnable> waiting = new ArrayDeque<>();
            server.client.async(waiting::add).remove("a").cancel(false);
            waiting.remove().run();
            var late = server.client.async(waiting::add).remove("a");
            server.client.close();
            waiting.remove().run();
            assertEquals(
                    Optional.of(Outcome.NOT_COMMITTED), Place.failureOf(late).outcome());
            assertEquals(List.of(), server.headers);
        }
    }
}
