package dev.safefile.client;

import dev.safefile.v1.CancelCaptureRequest;
import dev.safefile.v1.Capture;
import dev.safefile.v1.CaptureSchedule;
import dev.safefile.v1.CaptureServiceGrpc;
import dev.safefile.v1.DeleteCaptureScheduleRequest;
import dev.safefile.v1.GetCaptureRequest;
import dev.safefile.v1.GetStatusRequest;
import dev.safefile.v1.GetStatusResponse;
import dev.safefile.v1.ListCaptureSchedulesRequest;
import dev.safefile.v1.ListCapturesRequest;
import dev.safefile.v1.ListCapturesResponse;
import dev.safefile.v1.SetCaptureScheduleRequest;
import dev.safefile.v1.StartCaptureRequest;
import dev.safefile.v1.WatchCaptureRequest;
import dev.safefile.v1.WatchCaptureResponse;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.function.Consumer;

/**
 * Protection for files that other programs write. The path "" is the whole volume. A request that names no volume gets
 * that of the client.
 */
public final class Captures {
    private final Reads client;

    Captures(Reads client) {
        this.client = client;
    }

    /**
     * Starts a job that gives a revision to everything at and below the path that differs from its history. An empty
     * request id becomes a new UUID.
     */
    public Capture start(StartCaptureRequest request) {
        return start(request, given -> {});
    }

    public Capture start(StartCaptureRequest request, Consumer<CallOptions> fill) {
        CallOptions given = Calls.filled(new CallOptions(), fill);
        var sent = StartCaptureRequest.newBuilder()
                .setVolume(client.volume(given))
                .setRequestId(UUID.randomUUID().toString())
                .mergeFrom(request);
        return client.ask(CaptureServiceGrpc.getStartCaptureMethod(), sent.build(), given)
                .getCapture();
    }

    /** Starts a capture and waits for its end. Only the state SUCCEEDED means that everything has a revision. */
    public Capture run(StartCaptureRequest request) {
        return run(request, capture -> {});
    }

    /** The same. `onProgress` is called with each state of the job. */
    public Capture run(StartCaptureRequest request, Consumer<Capture> onProgress) {
        Capture capture = start(request);
        try (Watch<WatchCaptureResponse> events = watch(capture.getCaptureId())) {
            for (WatchCaptureResponse event : events) {
                capture = event.getCapture();
                onProgress.accept(capture);
            }
        }
        return capture;
    }

    /** The present state of a capture. */
    public Capture get(String captureId) {
        return get(captureId, given -> {});
    }

    public Capture get(String captureId, Consumer<CallOptions> fill) {
        CallOptions given = Calls.filled(new CallOptions(), fill);
        var sent = GetCaptureRequest.newBuilder().setCaptureId(captureId);
        return client.ask(CaptureServiceGrpc.getGetCaptureMethod(), sent.build(), given)
                .getCapture();
    }

    /** Lists the captures, newest first, over all pages. */
    public Iterable<Capture> list(ListCapturesRequest request) {
        return list(request, given -> {});
    }

    public Iterable<Capture> list(ListCapturesRequest request, Consumer<CallOptions> fill) {
        CallOptions given = Calls.filled(new CallOptions(), fill);
        var sent = ListCapturesRequest.newBuilder()
                .setVolume(client.volume(given))
                .mergeFrom(request)
                .build();
        return new Pages<>(
                token -> client.ask(
                        CaptureServiceGrpc.getListCapturesMethod(),
                        sent.toBuilder().setPageToken(token).build(),
                        given),
                ListCapturesResponse::getCapturesList,
                ListCapturesResponse::getNextPageToken);
    }

    /** Yields each state of a capture until it ends. After a broken connection it goes on, at any replica. */
    public Watch<WatchCaptureResponse> watch(String captureId) {
        var sent = WatchCaptureRequest.newBuilder().setCaptureId(captureId);
        return client.stream(CaptureServiceGrpc.getWatchCaptureMethod(), sent.build(), Integer.MAX_VALUE);
    }

    /** Asks a capture to stop. What it has stored stays. */
    public Capture cancel(String captureId) {
        return cancel(captureId, given -> {});
    }

    public Capture cancel(String captureId, Consumer<CallOptions> fill) {
        CallOptions given = Calls.filled(new CallOptions(), fill);
        var sent = CancelCaptureRequest.newBuilder().setCaptureId(captureId);
        return client.ask(CaptureServiceGrpc.getCancelCaptureMethod(), sent.build(), given)
                .getCapture();
    }

    /**
     * Yields what has no history, and what other programs have changed or deleted. The last event is the summary. After
     * a broken connection it fails; call it again.
     */
    public Watch<GetStatusResponse> status(GetStatusRequest request) {
        var sent =
                GetStatusRequest.newBuilder().setVolume(client.options.volume).mergeFrom(request);
        return client.stream(CaptureServiceGrpc.getGetStatusMethod(), sent.build(), 0);
    }

    /** Has a path captured at an interval. An earlier schedule keeps what the request leaves unset. */
    public CaptureSchedule schedule(SetCaptureScheduleRequest request) {
        return schedule(request, given -> {});
    }

    public CaptureSchedule schedule(SetCaptureScheduleRequest request, Consumer<CallOptions> fill) {
        CallOptions given = Calls.filled(new CallOptions(), fill);
        var sent = SetCaptureScheduleRequest.newBuilder()
                .setVolume(client.volume(given))
                .mergeFrom(request);
        return client.ask(CaptureServiceGrpc.getSetCaptureScheduleMethod(), sent.build(), given)
                .getSchedule();
    }

    /** Removes the schedule of a path. Returns false when it had none. */
    public boolean unschedule(String path) {
        return unschedule(path, given -> {});
    }

    public boolean unschedule(String path, Consumer<CallOptions> fill) {
        CallOptions given = Calls.filled(new CallOptions(), fill);
        var sent = DeleteCaptureScheduleRequest.newBuilder()
                .setVolume(client.volume(given))
                .setPath(path);
        return client.ask(CaptureServiceGrpc.getDeleteCaptureScheduleMethod(), sent.build(), given)
                .getDeleted();
    }

    /** The schedules of the volume, sorted by path. */
    public List<CaptureSchedule> schedules() {
        return schedules(given -> {});
    }

    public List<CaptureSchedule> schedules(Consumer<CallOptions> fill) {
        CallOptions given = Calls.filled(new CallOptions(), fill);
        var sent = ListCaptureSchedulesRequest.newBuilder()
                .setVolume(client.volume(given))
                .setPageSize(1000);
        List<CaptureSchedule> found = new ArrayList<>();
        do {
            var page = client.ask(CaptureServiceGrpc.getListCaptureSchedulesMethod(), sent.build(), given);
            found.addAll(page.getSchedulesList());
            sent.setPageToken(page.getNextPageToken());
        } while (!sent.getPageToken().isEmpty());
        return List.copyOf(found);
    }
}
