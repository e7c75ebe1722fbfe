package dev.safefile.client;

import dev.safefile.v1.AppendFileResponse;
import dev.safefile.v1.ExecuteTransactionResponse;
import dev.safefile.v1.FileInfo;
import dev.safefile.v1.MoveFileResponse;
import dev.safefile.v1.MutationResult;
import io.grpc.Context;
import io.grpc.Status;
import java.util.Collection;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/**
 * The calls of a {@link SafefileClient} as futures, with the same options, repeats and errors. Each call takes a thread
 * of an executor while it runs, and its deadline counts from then. Calls run in any order. Arrays that are given to a
 * call must not change until it has ended.
 *
 * <p>A call has the held locks, the gRPC context and the trace of the code that makes it. The stages that depend on its
 * future have none of them, so use {@link #call} for several steps under a lock.
 *
 * <p>To cancel the future, or to complete it as `orTimeout` does, ends the call. A change may have been committed by
 * then: give it a `requestId` to learn that by a repeat.
 */
public final class AsyncClient {
    /** No call queues for a thread: it could be the one for which all others wait. */
    private static final int THREADS_MAX = 10_000;

    private static final int IDLE_SECONDS_MAX = 1;

    /**
     * Blocking calls. A stream, watch or lock must end within them.
     *
     * @param <T> the result
     */
    @FunctionalInterface
    public interface Work<T> {
        T with(SafefileClient client) throws Exception;
    }

    private final SafefileClient client;
    private final Executor executor;

    AsyncClient(SafefileClient client, Executor executor) {
        this.client = client;
        this.executor = executor;
    }

    /** A pool without threads while it is idle, so that it need not be closed. */
    static Executor pool() {
        return new ThreadPoolExecutor(
                0,
                THREADS_MAX,
                IDLE_SECONDS_MAX,
                TimeUnit.SECONDS,
                new SynchronousQueue<>(),
                Clock.daemons("safefile-async"),
                (task, pool) -> {
                    throw new RejectedExecutionException("async() runs at most " + THREADS_MAX + " calls");
                });
    }

    /** Makes any calls: {@code async.call(client -> client.rollback("a", 1))}. */
    public <T> CompletableFuture<T> call(Work<T> work) {
        Context.CancellableContext context = LockScopes.carryingAll().withCancellation();
        Callable<T> task = io.opentelemetry.context.Context.current().wrap(context.wrap(() -> {
            if (client.connection.isClosed()) throw notBegun(Status.Code.CANCELLED, "The client was closed.");
            return work.with(client);
        }));
        CompletableFuture<T> future = new CompletableFuture<>();
        future.whenComplete((result, failure) -> context.cancel(null));
        try {
            executor.execute(() -> {
                try {
                    if (!future.isDone()) future.complete(LockScopes.apart(task));
                } catch (Throwable failure) {
                    future.completeExceptionally(failure);
                }
            });
        } catch (RejectedExecutionException | OutOfMemoryError refused) {
            // The JVM reports the system's limit of threads as an OutOfMemoryError.
            String problem = "The executor takes no more calls (" + refused.getMessage() + "): wait for earlier ones.";
            future.completeExceptionally(
                    notBegun(Status.Code.RESOURCE_EXHAUSTED, problem).causedBy(refused));
        }
        return future;
    }

    public CompletableFuture<FileInfo> stat(String path) {
        return stat(path, given -> {});
    }

    public CompletableFuture<FileInfo> stat(String path, Consumer<CallOptions> fill) {
        return call(blocking -> blocking.stat(path, fill));
    }

    public CompletableFuture<Content> read(String path) {
        return read(path, given -> {});
    }

    public CompletableFuture<Content> read(String path, Consumer<ReadOptions> fill) {
        return call(blocking -> blocking.read(path, fill));
    }

    public CompletableFuture<State> readFiles(Collection<String> paths) {
        return readFiles(paths, given -> {});
    }

    public CompletableFuture<State> readFiles(Collection<String> paths, Consumer<StateOptions> fill) {
        return call(blocking -> blocking.readFiles(paths, fill));
    }

    public CompletableFuture<State> readTree(String tree) {
        return readTree(tree, given -> {});
    }

    public CompletableFuture<State> readTree(String tree, Consumer<StateOptions> fill) {
        return call(blocking -> blocking.readTree(tree, fill));
    }

    public CompletableFuture<MutationResult> write(String path, byte[] bytes) {
        return write(path, bytes, given -> {});
    }

    public CompletableFuture<MutationResult> write(String path, byte[] bytes, Consumer<WriteOptions> fill) {
        return call(blocking -> blocking.write(path, bytes, fill));
    }

    public CompletableFuture<MutationResult> upload(String path, UploadSource source) {
        return upload(path, source, given -> {});
    }

    public CompletableFuture<MutationResult> upload(String path, UploadSource source, Consumer<UploadOptions> fill) {
        return call(blocking -> blocking.upload(path, source, fill));
    }

    public CompletableFuture<Updated> update(String path, Updater<byte[], ?> change) {
        return update(path, change, given -> {});
    }

    public CompletableFuture<Updated> update(String path, Updater<byte[], ?> change, Consumer<UpdateOptions> fill) {
        return call(blocking -> blocking.update(path, change, fill));
    }

    public CompletableFuture<Updated> updateText(String path, Updater<String, ?> change) {
        return updateText(path, change, given -> {});
    }

    public CompletableFuture<Updated> updateText(String path, Updater<String, ?> change, Consumer<UpdateOptions> fill) {
        return call(blocking -> blocking.updateText(path, change, fill));
    }

    public CompletableFuture<AppendFileResponse> append(String path, byte[] bytes) {
        return append(path, bytes, given -> {});
    }

    public CompletableFuture<AppendFileResponse> append(String path, byte[] bytes, Consumer<WriteOptions> fill) {
        return call(blocking -> blocking.append(path, bytes, fill));
    }

    public CompletableFuture<MoveFileResponse> move(String source, String target) {
        return move(source, target, given -> {});
    }

    public CompletableFuture<MoveFileResponse> move(String source, String target, Consumer<MoveOptions> fill) {
        return call(blocking -> blocking.move(source, target, fill));
    }

    public CompletableFuture<MutationResult> copy(String source, String target) {
        return copy(source, target, given -> {});
    }

    public CompletableFuture<MutationResult> copy(String source, String target, Consumer<CopyOptions> fill) {
        return call(blocking -> blocking.copy(source, target, fill));
    }

    public CompletableFuture<MutationResult> makeDirectory(String path) {
        return makeDirectory(path, given -> {});
    }

    public CompletableFuture<MutationResult> makeDirectory(String path, Consumer<DirectoryOptions> fill) {
        return call(blocking -> blocking.makeDirectory(path, fill));
    }

    public CompletableFuture<MutationResult> remove(String path) {
        return remove(path, given -> {});
    }

    public CompletableFuture<MutationResult> remove(String path, Consumer<RemoveOptions> fill) {
        return call(blocking -> blocking.remove(path, fill));
    }

    public CompletableFuture<ExecuteTransactionResponse> transaction(Consumer<Transaction> steps) {
        return transaction(steps, given -> {});
    }

    public CompletableFuture<ExecuteTransactionResponse> transaction(
            Consumer<Transaction> steps, Consumer<ChangeOptions> fill) {
        return call(blocking -> blocking.transaction(steps, fill));
    }

    private static SafefileException notBegun(Status.Code code, String problem) {
        return Failures.own(code, problem + " Nothing was sent.", Map.of(), Outcome.NOT_COMMITTED);
    }
}
