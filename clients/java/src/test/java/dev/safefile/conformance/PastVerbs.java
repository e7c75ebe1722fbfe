package dev.safefile.conformance;

import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import com.google.protobuf.Message;
import dev.safefile.v1.CancelCaptureRequest;
import dev.safefile.v1.CancelTreeJobRequest;
import dev.safefile.v1.Capture;
import dev.safefile.v1.CreateSnapshotRequest;
import dev.safefile.v1.DeleteCaptureScheduleRequest;
import dev.safefile.v1.DiffTreeRequest;
import dev.safefile.v1.GetCaptureRequest;
import dev.safefile.v1.GetSnapshotRequest;
import dev.safefile.v1.GetStatusRequest;
import dev.safefile.v1.GetTreeJobRequest;
import dev.safefile.v1.GetUsageRequest;
import dev.safefile.v1.ListCaptureSchedulesRequest;
import dev.safefile.v1.ListCapturesRequest;
import dev.safefile.v1.ListDeletedRequest;
import dev.safefile.v1.ListOperationsRequest;
import dev.safefile.v1.ListPastRequest;
import dev.safefile.v1.ListRevisionsRequest;
import dev.safefile.v1.ListSnapshotsRequest;
import dev.safefile.v1.ListTreeJobsRequest;
import dev.safefile.v1.MakeLinkRequest;
import dev.safefile.v1.PathNote;
import dev.safefile.v1.ReadPastRequest;
import dev.safefile.v1.SetCaptureScheduleRequest;
import dev.safefile.v1.StartCaptureRequest;
import dev.safefile.v1.StartTreeJobRequest;
import dev.safefile.v1.StatPastRequest;
import dev.safefile.v1.TreeJob;
import dev.safefile.v1.WatchCaptureRequest;
import dev.safefile.v1.WatchTreeJobRequest;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/** The verbs for links, captures, snapshots and the past. Their arguments are a request in protobuf's JSON. */
record PastVerbs(HistoryVerbs verbs) {
    void add() {
        verbs.add(
                "link",
                MakeLinkRequest::newBuilder,
                (c, r) -> value(c.link(r.getPath(), r.getTarget().toByteArray(), options -> {
                    options.overwrite(r.getOverwrite());
                    if (r.hasUpdateTime())
                        options.updateTime(Instant.ofEpochSecond(
                                r.getUpdateTime().getSeconds(),
                                r.getUpdateTime().getNanos()));
                })));
        verbs.add(
                "follow",
                ListRevisionsRequest::newBuilder,
                (c, r) -> Values.with("revisions", c.revisions(r.getPath(), options -> options.follow(true))));
        verbs.add(
                "followNoting",
                ListRevisionsRequest::newBuilder,
                (c, r) -> noting(
                        "revisions",
                        note -> c.revisions(r.getPath(), options -> options.follow(true)
                                .onNotFollowed(() -> note.accept("not followed")))));
        addCaptures();
        addTreeJobs();
        addSnapshots();
        addReads();
    }

    private void addCaptures() {
        verbs.add(
                "startCapture",
                StartCaptureRequest::newBuilder,
                (c, r) -> value(c.captures().start(r.build())));
        verbs.add(
                "runCapture",
                StartCaptureRequest::newBuilder,
                (c, r) -> value(c.captures().run(r.build())));
        verbs.add(
                "getCapture",
                GetCaptureRequest::newBuilder,
                (c, r) -> value(c.captures().get(r.getCaptureId())));
        verbs.add(
                "cancelCapture",
                CancelCaptureRequest::newBuilder,
                (c, r) -> value(c.captures().cancel(r.getCaptureId())));
        verbs.add("watchCapture", WatchCaptureRequest::newBuilder, (c, r) -> {
            List<Capture> states = new ArrayList<>();
            c.captures().watch(r.getCaptureId()).forEach(event -> states.add(event.getCapture()));
            return Values.with("captures", states);
        });
        verbs.add(
                "captures",
                ListCapturesRequest::newBuilder,
                (c, r) -> Values.with("captures", c.captures().list(r.build())));
        verbs.add(
                "status",
                GetStatusRequest::newBuilder,
                (c, r) -> Values.with("events", c.captures().status(r.build())));
        verbs.add(
                "schedule",
                SetCaptureScheduleRequest::newBuilder,
                (c, r) -> value(c.captures().schedule(r.build())));
        verbs.add("unschedule", DeleteCaptureScheduleRequest::newBuilder, (c, r) -> {
            JsonObject value = new JsonObject();
            value.addProperty("deleted", c.captures().unschedule(r.getPath()));
            return value;
        });
        verbs.add(
                "schedules",
                ListCaptureSchedulesRequest::newBuilder,
                (c, r) -> Values.with("schedules", c.captures().schedules()));
    }

    private void addTreeJobs() {
        verbs.add(
                "startTreeJob",
                StartTreeJobRequest::newBuilder,
                (c, r) -> value(c.treeJobs().start(r.build())));
        verbs.add(
                "runTreeJob",
                StartTreeJobRequest::newBuilder,
                (c, r) -> value(c.treeJobs().run(r.build())));
        verbs.add(
                "getTreeJob",
                GetTreeJobRequest::newBuilder,
                (c, r) -> value(c.treeJobs().get(r.getJobId())));
        verbs.add(
                "cancelTreeJob",
                CancelTreeJobRequest::newBuilder,
                (c, r) -> value(c.treeJobs().cancel(r.getJobId())));
        verbs.add("watchTreeJob", WatchTreeJobRequest::newBuilder, (c, r) -> {
            List<TreeJob> states = new ArrayList<>();
            c.treeJobs().watch(r.getJobId()).forEach(event -> states.add(event.getJob()));
            return Values.with("jobs", states);
        });
        verbs.add(
                "treeJobs",
                ListTreeJobsRequest::newBuilder,
                (c, r) -> Values.with("jobs", c.treeJobs().list(r.build())));
    }

    private void addSnapshots() {
        verbs.add(
                "createSnapshot",
                CreateSnapshotRequest::newBuilder,
                (c, r) -> value(c.snapshots().create(r.build())));
        verbs.add(
                "getSnapshot",
                GetSnapshotRequest::newBuilder,
                (c, r) -> value(c.snapshots().get(r.getName())));
        verbs.add(
                "deleteSnapshot",
                GetSnapshotRequest::newBuilder,
                (c, r) -> value(c.snapshots().delete(r.getName())));
        verbs.add(
                "snapshots",
                ListSnapshotsRequest::newBuilder,
                (c, r) -> Values.with("snapshots", c.snapshots().list(r.getPath())));
        verbs.add(
                "findSnapshots",
                ListSnapshotsRequest::newBuilder,
                (c, r) -> Values.with("snapshots", c.snapshots().find(r.build())));
    }

    private void addReads() {
        verbs.add(
                "statPast",
                StatPastRequest::newBuilder,
                (c, r) -> value(c.history().stat(r.getPath(), r.getPoint())));
        verbs.add(
                "listPast",
                ListPastRequest::newBuilder,
                (c, r) -> Values.with("files", c.history().list(r.getPath(), r.getPoint(), options -> options.recursive(
                                r.getRecursive())
                        .pageSize(r.getPageSize()))));
        verbs.add(
                "listPastNoting",
                ListPastRequest::newBuilder,
                (c, r) -> noting("files", note -> {
                    Consumer<PathNote> tell = found -> note.accept(found.getPath());
                    return c.history().list(r.getPath(), r.getPoint(), options -> options.onUnknown(tell)
                            .onNote(tell));
                }));
        verbs.add("downloadPast", ReadPastRequest::newBuilder, (c, r) -> {
            try (InputStream in = c.history()
                    .download(r.getPath(), r.getPoint(), options -> options.offset(r.getOffset())
                            .limit(r.getLimit()))) {
                JsonObject value = new JsonObject();
                value.add("content", Values.content(in, readBytes -> true));
                return value;
            } catch (IOException failure) {
                throw new UncheckedIOException(failure);
            }
        });
        verbs.add(
                "deleted",
                ListDeletedRequest::newBuilder,
                (c, r) -> Values.with(
                        "entries", c.history().deleted(r.getPath(), options -> options.recursive(r.getRecursive())
                                .pageSize(r.getPageSize()))));
        verbs.add(
                "operations",
                ListOperationsRequest::newBuilder,
                (c, r) -> Values.with(
                        "operations",
                        c.history().operations(r.getPath(), options -> options.pageSize(r.getPageSize()))));
        verbs.add(
                "operationsNoting",
                ListOperationsRequest::newBuilder,
                (c, r) -> noting(
                        "operations", note -> c.history().operations(r.getPath(), options -> options.onWarning(note))));
        verbs.add(
                "diffTree",
                DiffTreeRequest::newBuilder,
                (c, r) -> Values.with("events", c.history().diff(r.build())));
        verbs.add(
                "usage",
                GetUsageRequest::newBuilder,
                (c, r) -> value(c.history().usage(r.build())));
    }

    private interface Listing {
        Iterable<? extends Message> of(Consumer<String> note);
    }

    /** A listing together with what the client has reported about it. */
    private static JsonObject noting(String name, Listing listing) {
        JsonArray noted = new JsonArray();
        JsonObject value = Values.with(name, listing.of(noted::add));
        value.add("noted", noted);
        return value;
    }

    private static JsonObject value(Message message) {
        return Values.message(message).getAsJsonObject();
    }
}
