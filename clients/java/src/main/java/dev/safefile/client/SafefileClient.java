package dev.safefile.client;

import dev.safefile.v1.CloseIncidentRequest;
import dev.safefile.v1.Incident;
import dev.safefile.v1.ListIncidentsRequest;
import dev.safefile.v1.ListIncidentsResponse;
import dev.safefile.v1.Lock;
import dev.safefile.v1.MutationResult;
import dev.safefile.v1.RecoveryServiceGrpc;
import dev.safefile.v1.Restore;
import dev.safefile.v1.StartRestoreRequest;
import dev.safefile.v1.StartRestoreResponse;
import dev.safefile.v1.UndoSelector;
import dev.safefile.v1.WatchRestoreRequest;
import dev.safefile.v1.WatchRestoreResponse;
import io.grpc.Channel;
import io.grpc.MethodDescriptor;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.Executor;
import java.util.function.Consumer;

/**
 * A client of the Safefile service. It holds one connection, which any number of threads may share. Calls block; {@link
 * #async} has them as futures. An interrupt of the thread, or a cancelled {@link io.grpc.Context}, ends them with
 * CANCELLED. Failures are {@link SafefileException}s, which the streams of java.io wrap.
 */
public final class SafefileClient extends History implements AutoCloseable {
    private final Locks locks = new Locks(this);
    private final AsyncClient async = new AsyncClient(this, AsyncClient.pool());

    private SafefileClient(ClientOptions options) {
        super(options);
    }

    /** Makes a client of the service at this host:port. Of several addresses the client uses the first that answers. */
    public static SafefileClient of(String... addresses) {
        return of(given -> given.addresses(List.of(addresses)));
    }

    /** Makes a client with options, which must have the addresses. */
    public static SafefileClient of(Consumer<ClientOptions> options) {
        ClientOptions given = new ClientOptions();
        options.accept(given);
        if (given.addresses.isEmpty()) throw new IllegalArgumentException("a client needs an address");
        return new SafefileClient(given);
    }

    /**
     * Makes a client with the address and credentials that the command `safefile` would use. They come from
     * SAFEFILE_ADDRESS, SAFEFILE_PROFILE, SAFEFILE_TOKEN_FILE and ~/.config/safefile/config.yaml. Default:
     * 127.0.0.1:7420. A tokenCommand runs once before this returns.
     */
    public static SafefileClient fromEnvironment() {
        return fromEnvironment(given -> {});
    }

    /** The same with this profile, as by --profile. */
    public static SafefileClient fromEnvironment(String profile) {
        return fromEnvironment(profile, given -> {});
    }

    /**
     * The same with options. An option wins over a variable, and that over the profile that the file names itself.
     * Credentials never go to an address that was given in a stronger place.
     */
    public static SafefileClient fromEnvironment(Consumer<ClientOptions> options) {
        return from(System.getenv(), null, options);
    }

    public static SafefileClient fromEnvironment(String profile, Consumer<ClientOptions> options) {
        return from(System.getenv(), Objects.requireNonNull(profile, "profile"), options);
    }

    static SafefileClient from(Map<String, String> variables, String profile, Consumer<ClientOptions> options) {
        return of(options.andThen(given -> Access.of(given, profile, variables).applyTo(given)));
    }

    /** The calls as futures. Up to 10,000 run at a time, each on a thread that keeps no process alive. */
    public AsyncClient async() {
        return async;
    }

    /** The same on threads of your own, such as virtual ones. */
    public AsyncClient async(Executor executor) {
        return new AsyncClient(this, executor);
    }

    /**
     * Reads a file, calls `change` with its content, and writes the result unless the file has changed meanwhile. If it
     * has, the update begins again. After `attempts` rounds it throws the last conflict. Any other failure
     * ends it at once, also one with the outcome UNKNOWN: read the file to see whether it has the change.
     *
     * <p>Updates of one file queue within a client. After two conflicts an update locks the path for each round.
     *
     * <p>An exception of `change` is thrown as it is, and nothing is written. A missing file is PATH_NOT_FOUND unless
     * `initial` is given.
     */
    public <X extends Exception> Updated update(String path, Updater<byte[], X> change) throws X {
        return update(path, change, given -> {});
    }

    public <X extends Exception> Updated update(String path, Updater<byte[], X> change, Consumer<UpdateOptions> fill)
            throws X {
        return new Update(this, path, filled(new UpdateOptions(), fill)).ofBytes(change);
    }

    /** The same for a file in UTF-8. Other bytes are never replaced: they fail with INVALID_ARGUMENT. */
    public <X extends Exception> Updated updateText(String path, Updater<String, X> change) throws X {
        return updateText(path, change, given -> {});
    }

    public <X extends Exception> Updated updateText(
            String path, Updater<String, X> change, Consumer<UpdateOptions> fill) throws X {
        return new Update(this, path, filled(new UpdateOptions(), fill)).ofText(change);
    }

    /**
     * Creates or replaces a file with what `producer` writes, if it returns without an exception. It may close the
     * stream, and must close or flush the streams that it puts around it.
     */
    public MutationResult writeStream(String path, UploadStream.Producer producer) throws IOException {
        return writeStream(path, producer, given -> {});
    }

    public MutationResult writeStream(String path, UploadStream.Producer producer, Consumer<UploadOptions> fill)
            throws IOException {
        return newOutputStream(path, fill).produce(producer);
    }

    /** Opens a stream for the new content of a file. Only its `commit` changes the file. Nothing is sent yet. */
    public UploadStream newOutputStream(String path) {
        return newOutputStream(path, given -> {});
    }

    public UploadStream newOutputStream(String path, Consumer<UploadOptions> fill) {
        UploadOptions given = filled(new UploadOptions(), fill);
        given.deadline = deadline(given, given.lockWait);
        return contents.stream(path, volume(given), given.message(), given);
    }

    /** Client locks, which last over several calls. A single change needs none: the service locks what it changes. */
    public Locks locks() {
        return locks;
    }

    /**
     * Waits for the exclusive lock of the path `name` as long as it takes, and runs `work` under it. When the lead is
     * lost, it waits for the work to end and stands again. When the work ends while it leads, it releases the lock, and
     * returns or throws as the work did. But it stands again if the work has failed because the service is away. An
     * interrupt ends the work, and then this call with CANCELLED, or with any other error of the work.
     */
    public <T, X extends Exception> T lead(String name, Leader<T, X> work) throws X {
        return lead(name, work, given -> {});
    }

    public <T, X extends Exception> T lead(String name, Leader<T, X> work, Consumer<LeadOptions> fill) throws X {
        return new Election(this, name).lead(work, filled(new LeadOptions(), fill));
    }

    /** The lock of the program that leads under this name, with its owner and labels. Empty when nobody does. */
    public Optional<Lock> leader(String name) {
        return leader(name, given -> {});
    }

    public Optional<Lock> leader(String name, Consumer<CallOptions> fill) {
        return new Election(this, name).leader(filled(new CallOptions(), fill));
    }

    /** Protection for files that other programs write. */
    public Captures captures() {
        return new Captures(this);
    }

    /** Moves, deletions and copies of any size, in batches. */
    public TreeJobs treeJobs() {
        return new TreeJobs(this);
    }

    /** Named states of trees. */
    public Snapshots snapshots() {
        return new Snapshots(this);
    }

    /** Files and trees as they were, what is gone, and what changed. */
    public Past history() {
        return new Past(this);
    }

    /**
     * Starts a restore of a file or a tree, and returns its id at once. The options must name a point in the past.
     */
    public StartRestoreResponse startRestore(String path, Consumer<RestoreOptions> fill) {
        RestoreOptions given = filled(new RestoreOptions(), fill);
        return start(given.message(path, volume(given)), given);
    }

    private StartRestoreResponse start(StartRestoreRequest request, RestoreOptions given) {
        return connection.unary(
                RecoveryServiceGrpc.getStartRestoreMethod(), request, deadline(given, null), request.getRequestId());
    }

    /**
     * Starts a job that takes back a restore, an import, an operation, or the changes of one caller or with some
     * labels, at and below the path; "" is the whole volume. Files that were changed afterwards are left alone and
     * reported.
     */
    public StartRestoreResponse undo(String path, UndoSelector changes) {
        return undo(path, changes, given -> {});
    }

    public StartRestoreResponse undo(String path, UndoSelector changes, Consumer<RestoreOptions> fill) {
        return startRestore(
                path, fill.andThen(given -> given.request.setTree(true).setUndo(changes)));
    }

    /** Starts a job that does exactly what the dry run with this id has listed. */
    public StartRestoreResponse startPlan(String planId) {
        return startPlan(planId, given -> {});
    }

    /** Of the options, only those of every call, `requestId` and `lockId` may be set. */
    public StartRestoreResponse startPlan(String planId, Consumer<RestoreOptions> fill) {
        return startRestore("", fill.andThen(given -> given.request.setPlanId(planId)));
    }

    /** `startRestore`, then `waitForRestore`. Throws JOB_INCOMPLETE unless all is restored. */
    public Restore runRestore(String path, Consumer<RestoreOptions> fill) {
        return runRestore(path, fill, progress -> {});
    }

    public Restore runRestore(String path, Consumer<RestoreOptions> fill, RestoreListener listener) {
        RestoreOptions given = filled(new RestoreOptions(), fill);
        StartRestoreRequest request = connection.locks.awaitedUnderHeld(given.message(path, volume(given)));
        return waitForRestore(start(request, given).getRestoreId(), listener);
    }

    /** `undo`, then `waitForRestore`. Throws JOB_INCOMPLETE unless all changes are taken back. */
    public Restore runUndo(String path, UndoSelector changes) {
        return runUndo(path, changes, given -> {});
    }

    public Restore runUndo(String path, UndoSelector changes, Consumer<RestoreOptions> fill) {
        return runUndo(path, changes, fill, progress -> {});
    }

    public Restore runUndo(String path, UndoSelector changes, Consumer<RestoreOptions> fill, RestoreListener listener) {
        return runRestore(
                path, fill.andThen(given -> given.request.setTree(true).setUndo(changes)), listener);
    }

    /**
     * Waits for the end of a restore, undo or import, without a deadline. Throws JOB_INCOMPLETE unless it has done all.
     * After any other error, also an interrupt, the job goes on; a SafefileException has `job_id` in its metadata.
     */
    public Restore waitForRestore(String restoreId) {
        return waitForRestore(restoreId, progress -> {});
    }

    public Restore waitForRestore(String restoreId, RestoreListener listener) {
        return new RestoreWait(this, restoreId, listener).run();
    }

    /** Yields the events of a restore until it ends. After a broken connection it resumes, at any replica. */
    public Watch<WatchRestoreResponse> watchRestore(String restoreId) {
        return watchRestore(restoreId, "");
    }

    /** The same, from the event after `cursor` on. */
    public Watch<WatchRestoreResponse> watchRestore(String restoreId, String cursor) {
        return watchRestore(restoreId, cursor, false);
    }

    Watch<WatchRestoreResponse> watchRestore(String restoreId, String cursor, boolean notableOnly) {
        return connection.watch(
                RecoveryServiceGrpc.getWatchRestoreMethod(),
                position -> WatchRestoreRequest.newBuilder()
                        .setRestoreId(restoreId)
                        .setCursor(position)
                        .setNotableOnly(notableOnly)
                        .build(),
                WatchRestoreResponse::getCursor,
                cursor,
                null);
    }

    /** Lists incidents (what went wrong, and what became of it), newest first, over all pages. */
    public Iterable<Incident> incidents() {
        return incidents(given -> {});
    }

    public Iterable<Incident> incidents(Consumer<IncidentsOptions> fill) {
        IncidentsOptions given = filled(new IncidentsOptions(), fill);
        ListIncidentsRequest request = ListIncidentsRequest.newBuilder()
                .setVolume(volume(given))
                .setUnresolvedOnly(given.unresolvedOnly)
                .setPageSize(given.pageSize)
                .build();
        return new Pages<>(
                token -> ask(
                        RecoveryServiceGrpc.getListIncidentsMethod(),
                        request.toBuilder().setPageToken(token).build(),
                        given),
                ListIncidentsResponse::getIncidentsList,
                ListIncidentsResponse::getNextPageToken);
    }

    /** Closes an alarm. Its good state stays for 30 days. */
    public Incident closeIncident(String incidentId) {
        return closeIncident(incidentId, given -> {});
    }

    public Incident closeIncident(String incidentId, Consumer<CallOptions> fill) {
        CallOptions given = filled(new CallOptions(), fill);
        CloseIncidentRequest request = CloseIncidentRequest.newBuilder()
                .setVolume(volume(given))
                .setIncidentId(incidentId)
                .build();
        return ask(RecoveryServiceGrpc.getCloseIncidentMethod(), request, given).getIncident();
    }

    /** The health of the replica that the client uses now. */
    public Health health() {
        return health(given -> {});
    }

    public Health health(Consumer<CallOptions> fill) {
        return Health.of(connection, Deadline.in(deadline(filled(new CallOptions(), fill), null)));
    }

    /**
     * Makes any other call with one answer by its generated descriptor: {@code
     * client.call(AdminServiceGrpc.getGetReportMethod(), request)}. The call is repeated while the service is
     * UNAVAILABLE, so a request that changes something must carry a request id.
     */
    public <Q, A> A call(MethodDescriptor<Q, A> method, Q request) {
        return call(method, request, given -> {});
    }

    public <Q, A> A call(MethodDescriptor<Q, A> method, Q request, Consumer<CallOptions> fill) {
        return ask(method, request, filled(new CallOptions(), fill));
    }

    /** The connection for generated stubs. Their calls fail over, are not repeated, and throw the errors of gRPC. */
    public Channel channel() {
        return connection.channel();
    }

    /**
     * Ends watches, reads, lock waits and renewals. Changes under way finish. Held locks are lost, and expire. `lead`
     * releases its lock once its work has ended, so let it return before the program exits.
     */
    @Override
    public void close() {
        connection.isClosing = true;
        connection.close();
        locks.close();
    }
}
