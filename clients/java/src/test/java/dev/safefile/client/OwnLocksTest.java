package dev.safefile.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.safefile.v1.ErrorReason;
import dev.safefile.v1.ExportTreeRequest;
import dev.safefile.v1.ImportHeader;
import dev.safefile.v1.StartTreeJobRequest;
import dev.safefile.v1.TreeJobAction;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

class OwnLocksTest {
    private static final byte[] X = {'x'};
    private static final Duration NOW = Duration.ZERO;

    @Test
    void changesInsideALockUseIt() throws Exception {
        try (Place p = new Place();
                HeldLock outer = p.client.locks().hold(List.of(LockWish.tree(p.at("t"))), options -> {});
                HeldLock inner = p.client.locks().hold(p.at("d/inner"))) {
            SafefileClient client = p.client;
            p.put("free", "moved");
            client.write(p.at("d/inner"), X, o -> o.lockWait(NOW));
            client.updateText(p.at("t/a"), text -> "a", o -> o.initial("").lockWait(NOW));
            client.writeStream(p.at("t/b"), out -> out.write(X), o -> o.lockWait(NOW));
            client.move(p.at("free"), p.at("t/c"), o -> o.lockWait(NOW));
            client.transaction(tx -> tx.write(p.at("other"), X).remove(p.at("t/b")), o -> o.lockWait(NOW));
            client.changeTree(tx -> tx.write(p.at("t/d"), UploadSource.of(X)), o -> o.lockWait(NOW));
            client.pin(p.at("t/a"), 1);
            client.async().write(p.at("t/e"), X, o -> o.lockWait(NOW)).get();
            CompletableFuture.runAsync(outer.context().wrap(() -> {
                        client.write(p.at("t/f"), X, o -> o.lockWait(NOW));
                    }))
                    .get();
            client.remove(p.at("d"), o -> o.recursive(true).lockWait(NOW));
            assertEquals("moved", p.text("t/c"));
            var request =
                    StartTreeJobRequest.newBuilder().setPath(p.at("t")).setAction(TreeJobAction.TREE_JOB_ACTION_DELETE);
            assertFalse(client.treeJobs().run(request.build()).hasError());
            inner.check();
        }
    }

    @Test
    void aStartedJobOutlivesTheLock() {
        try (Place p = new Place()) {
            SafefileClient client = p.client;
            p.put("t/a", "a");
            var request =
                    StartTreeJobRequest.newBuilder().setPath(p.at("t")).setAction(TreeJobAction.TREE_JOB_ACTION_DELETE);
            String jobId;
            try (HeldLock held = client.locks().hold(List.of(LockWish.tree(p.at("t"))), options -> {})) {
                jobId = client.treeJobs().start(request.build()).getJobId();
                client.append(p.at("t/a"), X);
                held.check();
            }
            try (var events = client.treeJobs().watch(jobId)) {
                events.forEach(event -> assertFalse(event.getJob().hasError()));
            }
        }
    }

    @Test
    void otherCallsDoNotGetTheLockAndAreToldWhoHasIt() {
        try (Place p = new Place();
                Place other = new Place()) {
            Runnable write = () -> p.client.write(p.at("a"), X, o -> o.lockWait(NOW));
            Queue<Runnable> late = new ArrayDeque<>();
            Future<?> begunInside;
            var wishes =
                    List.of(LockWish.of(p.at("a")), LockWish.of(p.at("shared")).asShared());
            try (HeldLock held = p.client.locks().hold(wishes, options -> {})) {
                SafefileException ofThread = Place.failureOf(CompletableFuture.runAsync(write));
                assertTrue(
                        ofThread.getMessage().contains("itself holds the lock " + held.lockId()),
                        ofThread.getMessage());
                assertEquals(held.lockId(), ownLockIn(() -> p.client.write(p.at("shared"), X, o -> o.lockWait(NOW))));
                assertEquals(held.lockId(), ownLockIn(() -> p.client.locks().acquire(wishes, o -> o.lockWait(NOW))));
                assertNull(ownLockIn(() -> other.client.write(p.at("a"), X, o -> o.lockWait(NOW))));
                begunInside = p.client.async(late::add).write(p.at("a"), X);

                other.client.locks().breakLock(held.lockId(), "a test");
                assertTrue(assertThrows(SafefileException.class, write::run).is(ErrorReason.ERROR_REASON_LOCK_LOST));
                assertLost(() -> p.put("ab", "not covered"));
                CompletableFuture.runAsync(() -> assertLost(() -> p.put("ab", "of another thread")))
                        .join();
                other.put("ab", "of another client");
            }
            write.run();
            late.remove().run();
            assertTrue(Place.failureOf(begunInside).is(ErrorReason.ERROR_REASON_LOCK_LOST));
        }
    }

    @Test
    void aTaskThatOutlivesALostLockIsFencedExceptWithinANewLock() throws Exception {
        try (Place p = new Place()) {
            p.put("t/a", "old");
            Queue<Runnable> late = new ArrayDeque<>();
            HeldLock held = p.client.locks().hold(p.at("leader"));
            Future<?> task = p.client.async(late::add).call(client -> {
                try (HeldLock next = client.locks().hold(p.at("leader"))) {
                    p.put("t/a", "new");
                    next.check();
                }
                assertLost(() -> p.put("t/a", "stale"));
                assertLost(() -> client.pin(p.at("t/a"), 1));
                var job = StartTreeJobRequest.newBuilder()
                        .setPath(p.at("t"))
                        .setAction(TreeJobAction.TREE_JOB_ACTION_DELETE);
                assertLost(() -> client.treeJobs().start(job.build()));
                var header = ImportHeader.newBuilder().setPath(p.at("imported")).build();
                assertLost(() -> client.importTree(
                        header,
                        client.exportTree(ExportTreeRequest.newBuilder()
                                .setPath(p.at("t"))
                                .build())));
                return null;
            });
            p.client.locks().breakLock(held.lockId(), "a test");
            assertFalse(held.release());
            late.remove().run();
            task.get();
            assertLost(() -> held.context().run(() -> p.put("t/a", "stale")));
            assertEquals("new", p.text("t/a"));
        }
    }

    @Test
    void aLockThatIsReleasedInOrderLeavesTheScope() throws Exception {
        try (Place p = new Place();
                HeldLock held = p.client.locks().hold(p.at("a"))) {
            Queue<Runnable> late = new ArrayDeque<>();
            Future<?> task = p.client.async(late::add).write(p.at("a"), X);
            assertTrue(p.client.locks().release(held.lockId()));
            late.remove().run();
            task.get();
            p.put("a", "free");
        }
    }

    @Test
    void theContextOfALockCarriesTheEnclosingOnes() {
        try (Place p = new Place();
                HeldLock outer = p.client.locks().hold(p.at("leader"));
                HeldLock inner = p.client.locks().hold(p.at("a"))) {
            p.client.locks().breakLock(outer.lockId(), "a test");
            Runnable write = inner.context().wrap(() -> p.put("a", "stale"));
            assertTrue(Failures.isLoss(Place.failureOf(CompletableFuture.runAsync(write))));
        }
    }

    private static void assertLost(Executable call) {
        SafefileException failure = assertThrows(SafefileException.class, call);
        assertTrue(Failures.isLoss(failure), failure.getMessage());
    }

    private static String ownLockIn(Executable call) {
        SafefileException failure = assertThrows(SafefileException.class, call);
        assertTrue(failure.is(ErrorReason.ERROR_REASON_LOCK_TIMEOUT), failure.getMessage());
        return failure.metadata().get("own_lock_id");
    }
}
