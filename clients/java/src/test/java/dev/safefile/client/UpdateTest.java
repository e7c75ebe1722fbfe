package dev.safefile.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.safefile.v1.FileOpsServiceGrpc;
import dev.safefile.v1.ReadFileRequest;
import dev.safefile.v1.ReadFileResponse;
import dev.safefile.v1.WriteFileRequest;
import dev.safefile.v1.WriteFileResponse;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

class UpdateTest {
    @Test
    void functionsThatWaitForEachOtherDoNotDeadlock() {
        try (Place p = new Place()) {
            CountDownLatch both = new CountDownLatch(2);
            Updater<String, InterruptedException> meeting = text -> {
                both.countDown();
                both.await();
                return text + "x";
            };
            Stream.generate(() -> p.client.async().updateText(p.at("a"), meeting, o -> o.initial("")))
                    .limit(2)
                    .toList()
                    .forEach(CompletableFuture::join);
            assertEquals("xx", p.text("a"));
        }
    }

    @Test
    void updatesAtOnceLoseNothing() {
        try (Place p = new Place()) {
            Stream.generate(() -> p.client.async().updateText(p.at("a"), text -> text + "x", o -> o.initial("")))
                    .limit(6)
                    .toList()
                    .forEach(CompletableFuture::join);
            assertEquals("xxxxxx", p.text("a"));
        }
    }

    @Test
    void beginsAgainAfterEachKindOfConflict() throws IOException {
        try (Place p = new Place()) {
            List<String> seen = new ArrayList<>();
            p.client.updateText(
                    p.at("a"),
                    text -> {
                        seen.add(text);
                        switch (seen.size()) {
                            case 1 -> p.putOutside("a", "created");
                            case 2 -> p.putOutside("a", "changed outside");
                            case 3 -> p.put("a", "written");
                            case 4 -> p.client.remove(p.at("a"));
                            default -> {}
                        }
                        return text + "é";
                    },
                    options -> options.initial("none"));
            assertEquals(List.of("none", "created", "changed outside", "written", "none"), seen);
            assertEquals("noneé", p.text("a"));
        }
    }

    @Test
    void endsWithoutWriting() {
        try (Place p = new Place()) {
            String a = p.at("a");
            assertEquals(Status.Code.NOT_FOUND, codeOf(() -> p.client.updateText(a, text -> "x")));
            p.put("a", "one");
            assertFalse(p.client.updateText(a, text -> text).changed());
            assertThrows(
                    IOException.class,
                    () -> p.client.update(a, bytes -> {
                        throw new IOException("own");
                    }));
            assertEquals(Status.Code.INVALID_ARGUMENT, codeOf(() -> p.client.updateText(a, text -> "\uD800")));
            assertEquals(1, p.client.stat(a).getRevision());

            Updater<String, RuntimeException> losing = text -> {
                p.put("a", text + "+");
                return "lost";
            };
            assertEquals(Status.Code.ABORTED, codeOf(() -> p.client.updateText(a, losing, o -> o.attempts(2))));
            assertEquals("one++", p.text("a"));
            // A write through the service would wait for the update's turn lock, and fail with LOCK_TIMEOUT.
            Updater<String, IOException> outside = text -> {
                p.putOutside("a", text + "+");
                return "lost";
            };
            Consumer<UpdateOptions> brief = o -> o.attempts(Integer.MAX_VALUE).deadline(Duration.ofMillis(500));
            assertEquals(Status.Code.DEADLINE_EXCEEDED, codeOf(() -> p.client.updateText(a, outside, brief)));

            p.put("b", "one");
            assertTrue(p.client
                    .update(p.at("b"), bytes -> {
                        bytes[0] = (byte) 0xe9;
                        return bytes;
                    })
                    .changed());
            assertEquals(Status.Code.INVALID_ARGUMENT, codeOf(() -> p.client.updateText(p.at("b"), text -> "x")));
        }
    }

    @Test
    void doesNotBeginAgainAfterAnUnknownOutcome() throws IOException {
        var files = new FileOpsServiceGrpc.FileOpsServiceImplBase() {
            @Override
            public void readFile(ReadFileRequest request, StreamObserver<ReadFileResponse> answers) {
                answers.onError(FakeServer.error(Status.Code.NOT_FOUND, "PATH_NOT_FOUND", Map.of()));
            }

            @Override
            public void writeFile(WriteFileRequest request, StreamObserver<WriteFileResponse> answers) {
                answers.onError(
                        FakeServer.error(Status.Code.ABORTED, "PRECONDITION_FAILED", Map.of("outcome", "UNKNOWN")));
            }
        };
        try (FakeServer server = new FakeServer(files)) {
            AtomicInteger calls = new AtomicInteger();
            var failure = assertThrows(
                    SafefileException.class,
                    () -> server.client.updateText("a", text -> text + calls.incrementAndGet(), o -> o.initial("")
                            .attempts(2)));
            assertEquals(Optional.of(Outcome.UNKNOWN), failure.outcome());
            assertEquals(1, calls.get());
        }
    }

    private static Status.Code codeOf(Executable call) {
        return assertThrows(SafefileException.class, call).code();
    }
}
