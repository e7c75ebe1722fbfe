package dev.safefile.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.safefile.v1.AcquireLockRequest;
import dev.safefile.v1.AcquireLockResponse;
import dev.safefile.v1.HeldTarget;
import dev.safefile.v1.Lock;
import dev.safefile.v1.LockServiceGrpc;
import dev.safefile.v1.ReleaseLockRequest;
import dev.safefile.v1.ReleaseLockResponse;
import dev.safefile.v1.RenewLockRequest;
import dev.safefile.v1.RenewLockResponse;
import io.grpc.Context;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class HeldLockTest {
    /** It sets the pace of the renewals. The lock runs out only when a test moves the clock. */
    private static final Duration TTL = Duration.ofMillis(600);

    private final AtomicInteger releases = new AtomicInteger();
    private final CountDownLatch renewals = new CountDownLatch(4);
    private final CountDownLatch unanswered = new CountDownLatch(1);
    private volatile StatusOfRenewals state = StatusOfRenewals.FINE;
    private FakeServer fake;

    private enum StatusOfRenewals {
        FINE,
        LOST,
        REFUSED,
        UNANSWERED
    }

    private final class Service extends LockServiceGrpc.LockServiceImplBase {
        private Lock lock() {
            return Lock.newBuilder()
                    .setLockId("l")
                    // Only a short first term is renewed at once.
                    .setRemaining(Protos.duration(state == StatusOfRenewals.REFUSED ? TTL.dividedBy(2) : TTL))
                    .addTargets(HeldTarget.newBuilder().setFencingToken(5))
                    .build();
        }

        @Override
        public void acquireLock(AcquireLockRequest request, StreamObserver<AcquireLockResponse> answer) {
            answer.onNext(AcquireLockResponse.newBuilder()
                    .setLock(lock())
                    .setTtl(Protos.duration(TTL))
                    .build());
            answer.onCompleted();
        }

        @Override
        public void renewLock(RenewLockRequest request, StreamObserver<RenewLockResponse> answer) {
            renewals.countDown();
            switch (state) {
                case FINE -> {
                    answer.onNext(RenewLockResponse.newBuilder().setLock(lock()).build());
                    answer.onCompleted();
                }
                case LOST -> answer.onError(FakeServer.error(Status.Code.ABORTED, "LOCK_LOST", Map.of()));
                case REFUSED -> answer.onError(Status.PERMISSION_DENIED.asException());
                case UNANSWERED -> unanswered.countDown();
            }
        }

        @Override
        public void releaseLock(ReleaseLockRequest request, StreamObserver<ReleaseLockResponse> answer) {
            releases.incrementAndGet();
            answer.onNext(ReleaseLockResponse.newBuilder().setReleased(true).build());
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

    private static void awaitCancelled(HeldLock held) throws InterruptedException {
        CountDownLatch told = new CountDownLatch(1);
        held.context().addListener((Context context) -> told.countDown(), Runnable::run);
        told.await();
    }

    @Test
    void itIsRenewedAndThenReleased() throws Exception {
        try (HeldLock held = fake.client.locks().hold("a")) {
            assertEquals(5, held.fencingToken());
            renewals.await();
        }
        assertEquals(1, releases.get());
    }

    @Test
    void whoeverHoldsItIsToldThatItIsLost() throws Exception {
        try (HeldLock held = fake.client.locks().hold("a")) {
            state = StatusOfRenewals.LOST;
            // The clock stands still, so only the server's answer can end this wait.
            awaitCancelled(held);
            assertEquals(
                    "LOCK_LOST",
                    assertThrows(SafefileException.class, held::check).reason().orElseThrow());
        }
    }

    @Test
    void itIsLostWhenItsTimeRanOutUnrenewed() throws Exception {
        try (HeldLock held = fake.client.locks().hold("a")) {
            state = StatusOfRenewals.UNANSWERED;
            unanswered.await();
            assertTrue(held.loss().isEmpty());
            fake.clock.advance(TTL);
            awaitCancelled(held);
            assertTrue(Failures.isLoss(held.loss().orElseThrow()));
        }
    }

    @Test
    void aLockWhoseFirstRenewalFailsIsReleased() {
        state = StatusOfRenewals.REFUSED;
        var error =
                assertThrows(SafefileException.class, () -> fake.client.locks().hold("a"));
        assertEquals(Status.Code.PERMISSION_DENIED, error.code());
        assertEquals(1, releases.get());
    }

    @Test
    void anInterruptedThreadStillReleases() {
        try (HeldLock held = fake.client.locks().hold("a")) {
            assertTrue(held.loss().isEmpty());
            Thread.currentThread().interrupt();
        }
        assertTrue(Thread.interrupted());
        assertEquals(1, releases.get());
    }

    @Test
    void theOwnerIsNamedWithoutDirectoryOrArguments() {
        assertEquals("app.jar", OwnerName.program("/opt/app.jar --password x"));
        assertEquals("Main", OwnerName.program("shop/com.example.Main a.jar"));
        assertEquals("Job.java", OwnerName.program("jdk.compiler/com.sun.tools.javac.launcher.Main src/Job.java"));
        assertEquals("java", OwnerName.program(""));
    }
}
