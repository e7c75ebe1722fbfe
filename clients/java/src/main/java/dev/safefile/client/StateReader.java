package dev.safefile.client;

import dev.safefile.v1.FileInfo;
import dev.safefile.v1.FileOpsServiceGrpc;
import dev.safefile.v1.FileType;
import dev.safefile.v1.ReadFilesRequest;
import dev.safefile.v1.ReadFilesResponse;
import dev.safefile.v1.StateEntry;
import dev.safefile.v1.StateTrailer;
import io.grpc.Status;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;

/** Calls ReadFiles, checks its answer, and begins anew when the stream breaks. */
record StateReader(Calls client, StateOptions given) {
    State paths(Collection<String> paths) {
        return read(request().addAllPaths(paths).build(), State.EMPTY);
    }

    /** Transfers only what has changed since `base`, if the service knows that. */
    State tree(String tree, State base) {
        return read(request().setTree(tree).setChangedSince(base.resumeToken()).build(), base);
    }

    private ReadFilesRequest.Builder request() {
        return ReadFilesRequest.newBuilder().setVolume(client.volume(given)).setWithoutContents(given.withoutContents);
    }

    private State read(ReadFilesRequest request, State base) {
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
                List<StateEntry.Builder> entries = new ArrayList<>();
                StateTrailer trailer = receive(call, entries);
                return stateOf(request, trailer.getDelta() ? base : State.EMPTY, entries, trailer.getResumeToken());
            } catch (SafefileException failure) {
                retry.after(failure, end);
            } finally {
                call.cancel();
            }
        }
    }

    private StateTrailer receive(MessageCall<?, ReadFilesResponse> call, List<StateEntry.Builder> entries) {
        StateTrailer trailer = null;
        for (ReadFilesResponse message; (message = call.next(client.options.idle)) != null; ) {
            if (trailer != null) throw broken("went on after its end");
            if (message.hasTrailer()) trailer = message.getTrailer();
            for (StateEntry entry : message.getEntriesList()) {
                if (Download.crc32c(entry.getData()) != entry.getCrc32C()) throw broken("was damaged on the way");
                if (!entry.getContinued()) entries.add(entry.toBuilder().clearData());
                if (entries.isEmpty()) throw broken("began within a file");
                StateEntry.Builder last = entries.get(entries.size() - 1);
                last.setData(last.getData().concat(entry.getData()));
            }
        }
        if (call.stalled()) {
            String problem =
                    "The server sent nothing for " + client.options.idle.toMillis() + " ms. Read the files again.";
            throw Failures.own(Status.Code.DEADLINE_EXCEEDED, problem, Map.of(), null);
        }
        if (!call.status().isOk()) throw Failures.of(call.status(), call.trailers());
        if (trailer == null) throw broken("was cut short");
        return trailer;
    }

    private State stateOf(ReadFilesRequest request, State base, List<StateEntry.Builder> entries, String resumeToken) {
        if (!request.hasTree() && entries.size() != request.getPathsCount()) {
            throw broken("did not have one entry for each path");
        }
        var files = new TreeMap<>(base.files());
        List<String> missing = new ArrayList<>();
        for (int at = 0; at < entries.size(); at++) {
            StateEntry.Builder entry = entries.get(at);
            String path = request.hasTree() ? entry.getPath() : request.getPaths(at);
            FileInfo file = entry.getFile();
            long sizeBytes =
                    file.getType() == FileType.FILE_TYPE_FILE && !given.withoutContents ? file.getSizeBytes() : 0;
            if (entry.getData().size() != sizeBytes) throw broken("came with a wrong number of bytes for " + path);
            if (entry.hasFile()) files.put(path, new State.Entry(file, entry.getData()));
            else if (request.hasTree()) files.remove(path);
            else missing.add(path);
        }
        return new State(files, missing, resumeToken, request.hasTree() ? request.getTree() : null);
    }

    private static SafefileException broken(String what) {
        return Failures.own(Status.Code.DATA_LOSS, "The state " + what + ". Read the files again.", Map.of(), null);
    }
}
