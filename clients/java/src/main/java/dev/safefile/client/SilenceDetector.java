package dev.safefile.client;

import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Finds replicas that owe an answer and send nothing, not even to a health check. Time is counted in ticks of a timer,
 * so a pause of this process never looks like a replica's silence.
 *
 * @param <R> the address of a replica
 */
final class SilenceDetector<R> {
    static final int SILENT_MS = 5_000;
    private static final int CHECK_AFTER_MS = 2_000;
    private static final int TICK_MS = 250;

    interface Replicas<R> {
        /** Includes calls that have no connection yet. */
        boolean hasOpenCalls();

        /** The replicas at which calls are open. */
        List<R> awaited();

        /** Starts a health check. Returns the function that ends it. */
        Runnable check(R replica, Runnable onAnswer);

        void onSilent(R replica);
    }

    /** A period in which one replica has sent nothing. */
    private static final class Quiet {
        final CompletableFuture<Void> ended = new CompletableFuture<>();
        int lengthMs;
    }

    private final Replicas<R> replicas;
    private final ScheduledExecutorService timer;
    private final Map<R, Quiet> quiet = new ConcurrentHashMap<>();
    private final AtomicBoolean isTicking = new AtomicBoolean();

    SilenceDetector(Replicas<R> replicas, ScheduledExecutorService timer) {
        this.replicas = replicas;
        this.timer = timer;
    }

    /** Called when a call begins. The timer stops by itself when no answer is owed. */
    void start() {
        if (!isTicking.compareAndSet(false, true)) return;
        try {
            timer.schedule(this::tick, TICK_MS, TimeUnit.MILLISECONDS);
        } catch (RejectedExecutionException closed) {
            stop();
        }
    }

    /** The replica owes an answer. That outlasts the call, so callers with short deadlines fail over, too. */
    void expect(R replica) {
        quiet.computeIfAbsent(replica, absent -> new Quiet());
        start();
    }

    void heard(R replica) {
        Quiet period = replica == null ? null : quiet.get(replica);
        if (period != null) end(replica, period);
    }

    /** Ends the health checks, after the timer was shut down. */
    void stop() {
        quiet.forEach(this::end);
    }

    /** Returns false when the period had ended before. */
    private boolean end(R replica, Quiet period) {
        return quiet.remove(replica, period) && period.ended.complete(null);
    }

    private void tick() {
        try {
            replicas.awaited().forEach(this::expect);
            quiet.forEach((replica, period) -> {
                period.lengthMs += TICK_MS;
                if (period.lengthMs == CHECK_AFTER_MS) {
                    period.ended.thenRun(replicas.check(replica, () -> end(replica, period)));
                }
                if (period.lengthMs >= SILENT_MS && end(replica, period)) replicas.onSilent(replica);
            });
        } finally {
            isTicking.set(false);
            if (replicas.hasOpenCalls() || !quiet.isEmpty()) start();
        }
    }
}
