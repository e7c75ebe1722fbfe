package dev.safefile.client;

import dev.safefile.v1.FileOpsServiceGrpc;
import dev.safefile.v1.ReadFilesRequest;
import dev.safefile.v1.ReadFilesResponse;
import io.grpc.Status;
import java.util.Collection;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/** Calls ReadFiles, and begins anew when the stream breaks. */
record StateReader(Calls client, StateOptions given) {
    State paths(Collection<String> paths) {
        return read(request().addAllPaths(paths).build()).state();
    }

    State tree(String tree) {
        return read(request().setTree(tree).build()).state();
    }

    ReadFilesRequest.Builder request() {
        return ReadFilesRequest.newBuilder().setVolume(client.volume(given)).setWithoutContents(given.withoutContents);
    }

    StateParts read(ReadFilesRequest request) {
        Deadline end = given.deadline == null ? Deadline.NEVER : Deadline.in(given.deadline);
        var options = io.grpc.CallOptions.DEFAULT;
        if (given.deadline != null) options = options.withDeadlineAfter(end.leftNanos(), TimeUnit.NANOSECONDS);
        Retry retry = client.connection.retry().limitedBy(given);
        while (true) {
            if (Failures.isCancelled()) throw Failures.cancelledBefore(null);
            var call =
                    client.connection.messages(FileOpsServiceGrpc.getReadFilesMethod(), options, Download.PREFETCHED);
            try {
                call.send(request);
                call.end();
                return receive(call, new StateParts(request));
            } catch (SafefileException failure) {
                retry.after(failure, end);
            } finally {
                call.cancel();
            }
        }
    }

    private StateParts receive(MessageCall<?, ReadFilesResponse> call, StateParts parts) {
        for (ReadFilesResponse message; (message = call.next(client.options.idle)) != null; ) parts.add(message);
        if (call.stalled()) {
            String problem =
                    "The server sent nothing for " + client.options.idle.toMillis() + " ms. Read the files again.";
            throw Failures.own(Status.Code.DEADLINE_EXCEEDED, problem, Map.of(), null);
        }
        if (!call.status().isOk()) throw Failures.of(call.status(), call.trailers());
        return parts;
    }
}
