package dev.safefile.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.safefile.v1.StartTreeJobRequest;
import dev.safefile.v1.TreeJobAction;
import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/** A thread inherits no lock, so a lead fences all changes of its client while its work runs. */
class LeadFencingTest {
    private static final byte[] X = {'x'};

    @Test
    void theThreadsOfADeposedLeaderChangeNothing() {
        try (Place p = new Place();
                Place unrelated = new Place()) {
            SafefileClient client = p.client;
            var job = StartTreeJobRequest.newBuilder()
                    .setPath(p.at("a"))
                    .setAction(TreeJobAction.TREE_JOB_ACTION_DELETE)
                    .build();
            inThreadOfLeader(p, depose -> {
                p.put("a", "in time");
                depose.run();
                assertFenced(() -> p.put("a", "stale"));
                assertFenced(() -> client.writeStream(p.at("a"), out -> out.write(X), o -> {}));
                assertFenced(() -> client.treeJobs().start(job));
                try (HeldLock own = client.locks().hold(p.at("a"))) {
                    assertFenced(() -> p.put("a", "stale"));
                    assertFenced(() -> client.treeJobs().run(job));
                    client.append(p.at("a"), X, o -> o.lockId(own.lockId()));
                }
                unrelated.client.append(p.at("a"), X);
                client.lead(p.at("second"), held -> client.append(p.at("a"), X));
            });
            client.append(p.at("a"), X);
            assertEquals("in timexxxx", p.text("a"));
        }
    }

    @Test
    void aTurnLockDoesNotFreeAnUpdateFromTheLead() {
        try (Place p = new Place()) {
            p.put("a", "first");
            inThreadOfLeader(p, depose -> {
                Updater<String, RuntimeException> change = text -> {
                    if (text.equals("first")) p.put("a", "rival");
                    else depose.run();
                    return "stale";
                };
                assertFenced(() -> p.client.updateText(p.at("a"), change, o -> o.attempts(2)));
            });
            assertEquals("rival", p.text("a"));
        }
    }

    @Test
    void aLostLockFencesOtherThreadsUntilItIsClosed() {
        try (Place p = new Place();
                Place other = new Place()) {
            try (HeldLock held = p.client.locks().hold(p.at("lock"))) {
                CompletableFuture.runAsync(() -> p.put("a", "in time")).join();
                other.client.locks().breakLock(held.lockId(), "a test");
                CompletableFuture.runAsync(() -> assertFenced(() -> p.put("a", "stale")))
                        .join();
            }
            p.client.append(p.at("a"), X);
            assertEquals("in timex", p.text("a"));
        }
    }

    /** Runs `work` in the first term. Its argument breaks the leader's lock. */
    private static void inThreadOfLeader(Place p, Consumer<Runnable> work) {
        AtomicBoolean hasLed = new AtomicBoolean();
        p.client.lead(p.at("leader"), held -> {
            if (hasLed.getAndSet(true)) return null;
            Runnable depose = () -> p.client.locks().breakLock(held.lockId(), "a test");
            try {
                return CompletableFuture.runAsync(() -> work.accept(depose), task -> new Thread(task).start())
                        .join();
            } catch (CompletionException failed) {
                // A deposed leader would stand again after any exception.
                throw new AssertionError(failed.getCause());
            }
        });
    }

    private static void assertFenced(Executable change) {
        Exception thrown = assertThrows(Exception.class, change);
        // A stream wraps the error.
        var failure = (SafefileException) (thrown instanceof IOException ? thrown.getCause() : thrown);
        assertTrue(Failures.isLoss(failure), failure.getMessage());
        assertTrue(failure.getMessage().endsWith("Give unrelated work a client of its own."), failure.getMessage());
    }
}
