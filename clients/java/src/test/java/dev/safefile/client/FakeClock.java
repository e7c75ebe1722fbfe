package dev.safefile.client;

import java.time.Duration;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/** A clock that stands still, and whose timers fire only when the test says so. */
final class FakeClock extends Clock {
    private final AtomicLong nanos = new AtomicLong();
    private final BlockingQueue<Runnable> timers = new LinkedBlockingQueue<>();

    void advance(Duration length) {
        nanos.addAndGet(length.toNanos());
    }

    /** Waits until a timer is set, and fires it. */
    void fireNextTimer() throws InterruptedException {
        timers.take().run();
    }

    @Override
    long nanos() {
        return nanos.get();
    }

    @Override
    ScheduledExecutorService timer(String threadName) {
        return new ScheduledThreadPoolExecutor(1) {
            @Override
            public ScheduledFuture<?> schedule(Runnable work, long delay, TimeUnit unit) {
                timers.add(work);
                return super.schedule(work, 1, TimeUnit.DAYS);
            }
        };
    }
}
