package dev.safefile.client;

import dev.safefile.v1.CancelTreeJobRequest;
import dev.safefile.v1.GetTreeJobRequest;
import dev.safefile.v1.ListTreeJobsRequest;
import dev.safefile.v1.ListTreeJobsResponse;
import dev.safefile.v1.StartTreeJobRequest;
import dev.safefile.v1.TreeJob;
import dev.safefile.v1.TreeServiceGrpc;
import dev.safefile.v1.WatchTreeJobRequest;
import dev.safefile.v1.WatchTreeJobResponse;
import java.util.UUID;
import java.util.function.Consumer;

/** Moves, deletes and copies trees of any size, in batches. A request that names no volume gets that of the client. */
public final class TreeJobs {
    private final Reads client;

    TreeJobs(Reads client) {
        this.client = client;
    }

    /** Starts a job. Each of its batches is atomic; the whole is not. An empty request id becomes a new UUID. */
    public TreeJob start(StartTreeJobRequest request) {
        return start(request, given -> {});
    }

    public TreeJob start(StartTreeJobRequest request, Consumer<CallOptions> fill) {
        CallOptions given = Calls.filled(new CallOptions(), fill);
        var sent = StartTreeJobRequest.newBuilder()
                .setVolume(client.volume(given))
                .setRequestId(UUID.randomUUID().toString())
                .mergeFrom(request)
                .build();
        return client.connection
                .unary(TreeServiceGrpc.getStartTreeJobMethod(), sent, client.deadline(given, null), sent.getRequestId())
                .getJob();
    }

    /** Starts a job and waits for its end. Only the state SUCCEEDED means that all of it is done. */
    public TreeJob run(StartTreeJobRequest request) {
        return run(request, job -> {});
    }

    /** The same. `onProgress` is called with each state of the job. */
    public TreeJob run(StartTreeJobRequest request, Consumer<TreeJob> onProgress) {
        TreeJob job = start(client.connection.locks.awaitedUnderHeld(request));
        try (Watch<WatchTreeJobResponse> events = watch(job.getJobId())) {
            for (WatchTreeJobResponse event : events) {
                job = event.getJob();
                onProgress.accept(job);
            }
        }
        return job;
    }

    /** The present state of a job. */
    public TreeJob get(String jobId) {
        return get(jobId, given -> {});
    }

    public TreeJob get(String jobId, Consumer<CallOptions> fill) {
        CallOptions given = Calls.filled(new CallOptions(), fill);
        var sent = GetTreeJobRequest.newBuilder().setJobId(jobId);
        return client.ask(TreeServiceGrpc.getGetTreeJobMethod(), sent.build(), given)
                .getJob();
    }

    /** Lists the jobs, newest first, over all pages. */
    public Iterable<TreeJob> list(ListTreeJobsRequest request) {
        return list(request, given -> {});
    }

    public Iterable<TreeJob> list(ListTreeJobsRequest request, Consumer<CallOptions> fill) {
        CallOptions given = Calls.filled(new CallOptions(), fill);
        var sent = ListTreeJobsRequest.newBuilder()
                .setVolume(client.volume(given))
                .mergeFrom(request)
                .build();
        return new Pages<>(
                token -> client.ask(
                        TreeServiceGrpc.getListTreeJobsMethod(),
                        sent.toBuilder().setPageToken(token).build(),
                        given),
                ListTreeJobsResponse::getJobsList,
                ListTreeJobsResponse::getNextPageToken);
    }

    /** Yields each state of a job until it ends. After a broken connection it goes on, at any replica. */
    public Watch<WatchTreeJobResponse> watch(String jobId) {
        var sent = WatchTreeJobRequest.newBuilder().setJobId(jobId);
        return client.stream(TreeServiceGrpc.getWatchTreeJobMethod(), sent.build(), Integer.MAX_VALUE);
    }

    /** Asks a job to stop. The batches that are done stay. */
    public TreeJob cancel(String jobId) {
        return cancel(jobId, given -> {});
    }

    public TreeJob cancel(String jobId, Consumer<CallOptions> fill) {
        CallOptions given = Calls.filled(new CallOptions(), fill);
        var sent = CancelTreeJobRequest.newBuilder().setJobId(jobId);
        return client.ask(TreeServiceGrpc.getCancelTreeJobMethod(), sent.build(), given)
                .getJob();
    }
}
