package dev.safefile.client;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.safefile.v1.Lock;
import io.grpc.Status;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class BusyClientTest {
    @Test
    void waitersDoNotHoldUpTheHoldersFutures() throws Exception {
        try (Place p = new Place()) {
            Lock lock = p.client.locks().acquire(p.at("a"));
            var waiters = Stream.generate(() -> p.client.async().write(p.at("a"), new byte[1]))
                    .limit(80)
                    .toList();
            p.client
                    .async()
                    .call(client -> client.locks().release(lock.getLockId()))
                    .get();
            waiters.forEach(CompletableFuture::join);
        }
    }

    @Test
    void pausedDownloadsHoldUpNoOtherCallAndEndWithTheClient() throws IOException {
        try (Place p = new Place()) {
            byte[] content = new byte[ReplayWindow.BYTES + 1];
            p.client.writeStream(p.at("a"), out -> out.write(content));
            var paused =
                    Stream.generate(() -> p.client.download(p.at("a"))).limit(8).toList();
            assertArrayEquals(content, p.client.read(p.at("a")).bytes());
            try (HeldLock held = p.client.locks().hold(p.at("a"))) {
                p.client.close();
                assertTrue(held.loss().isPresent());
            }
            for (Download each : paused) {
                assertEquals(
                        Status.Code.CANCELLED,
                        assertThrows(SafefileException.class, each::readAllBytes)
                                .code());
            }
        }
    }

    @Test
    void droppedStreamsEndTheirCalls() throws Exception {
        try (Place p = new Place()) {
            p.client.write(p.at("a"), new byte[4 * 1024 * 1024]);
            p.client.download(p.at("a"));
            p.client.changes(p.at("a"));
            Deadline end = Deadline.in(Duration.ofSeconds(20));
            while (p.client.connection.failover.hasOpenCalls()) {
                assertTrue(end.leftNanos() > 0);
                System.gc();
                Thread.sleep(100);
            }
        }
    }
}
