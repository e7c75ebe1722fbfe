package dev.safefile.client;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ScheduledExecutorService;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class SilenceDetectorTest implements SilenceDetector.Replicas<String> {
    private final FakeClock clock = new FakeClock();
    private final ScheduledExecutorService timer = clock.timer("silence");
    private final SilenceDetector<String> detector = new SilenceDetector<>(this, timer);
    private final List<String> events = new ArrayList<>();
    private Runnable answer;
    private Runnable answerAnew;
    private boolean isOnly;
    private int checksApart;

    @Override
    public boolean isOnly(String replica) {
        return isOnly;
    }

    @Override
    public Runnable checkAnew(Runnable onAnswer) {
        answerAnew = onAnswer;
        return () -> {};
    }

    @Override
    public boolean hasOpenCalls() {
        return true;
    }

    @Override
    public List<String> awaited() {
        return List.of("a");
    }

    @Override
    public Runnable check(String replica, Runnable onAnswer) {
        events.add("check");
        answer = onAnswer;
        return () -> events.add("end");
    }

    @Override
    public Runnable checkApart(String replica, Runnable onAnswer) {
        checksApart++;
        return () -> {};
    }

    @Override
    public void onSilent(String replica) {
        events.add("silent");
    }

    private void tick(int times) throws InterruptedException {
        for (int count = 0; count < times; count++) clock.fireNextTimer();
    }

    @AfterEach
    void stop() {
        timer.shutdownNow();
    }

    @Test
    void theOnlyAddressIsLeftASecondAfterANewConnectionHasAnswered() throws Exception {
        isOnly = true;
        detector.start();
        tick(100);
        answerAnew.run();
        tick(4);
        assertEquals(List.of("check"), events);
        tick(1);
        assertEquals(List.of("check", "end", "silent"), events);
    }

    @Test
    void onlyAnUnansweredCheckNeedsAnotherConnection() throws Exception {
        detector.start();
        tick(9);
        answer.run();
        tick(9);
        assertEquals(0, checksApart);
        tick(1);
        assertEquals(1, checksApart);
    }

    @Test
    void onlyTheAnswerToTheRunningCheckCounts() throws Exception {
        detector.start();
        tick(19);
        Runnable ofFirstCheck = answer;
        ofFirstCheck.run();
        tick(19);
        assertEquals(List.of("check", "end", "check"), events);
        ofFirstCheck.run();
        tick(1);
        assertEquals(List.of("check", "end", "check", "end", "silent"), events);
    }
}
