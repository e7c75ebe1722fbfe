package dev.safefile.client;

import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;

/** The time by which locks run out and addresses are given up. A test replaces it by one that it moves. */
class Clock {
    /** A monotonic time. */
    long nanos() {
        return System.nanoTime();
    }

    /** A timer that keeps no process alive, and has no thread while it is idle. */
    ScheduledExecutorService timer(String threadName) {
        var timer = new ScheduledThreadPoolExecutor(1, daemons(threadName));
        timer.setRemoveOnCancelPolicy(true);
        timer.setKeepAliveTime(1, TimeUnit.SECONDS);
        timer.allowCoreThreadTimeOut(true);
        return timer;
    }

    static ThreadFactory daemons(String threadName) {
        return work -> {
            Thread thread = new Thread(work, threadName);
            thread.setDaemon(true);
            return thread;
        };
    }
}
