package dev.safefile.client.testing;

import dev.safefile.client.SafefileClient;
import java.io.EOFException;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;
import org.snakeyaml.engine.v2.api.Load;
import org.snakeyaml.engine.v2.api.LoadSettings;

/**
 * A real cluster for a test, from `safefile-server dev`, on an empty volume. It ends when it is closed, or when this
 * process is killed.
 */
public final class TestCluster implements AutoCloseable {
    private static final int READY_SECONDS_MAX = 120;
    private static final int LOG_CHARS_MAX = 8_192;

    private final Process server;
    private final StringBuffer log = new StringBuffer();
    private final Map<?, ?> facts;
    private final SafefileClient client;

    private TestCluster(Process server) throws IOException {
        this.server = server;
        Future<?> logged = inBackground(this::keepLog);
        try {
            String line = inBackground(server.inputReader(StandardCharsets.UTF_8)::readLine)
                    .get(READY_SECONDS_MAX, TimeUnit.SECONDS);
            if (line == null) {
                logged.get(READY_SECONDS_MAX, TimeUnit.SECONDS);
                throw new EOFException("The server has ended.");
            }
            // JSON is YAML.
            facts = (Map<?, ?>) new Load(LoadSettings.builder().build()).loadFromString(line);
            client = SafefileClient.of(options -> options.addresses(addresses()));
        } catch (EOFException
                | ExecutionException
                | InterruptedException
                | TimeoutException
                | RuntimeException failure) {
            server.destroy();
            if (failure instanceof InterruptedException) Thread.currentThread().interrupt();
            throw new IOException("safefile-server dev did not start:\n" + log, failure);
        }
    }

    /** Starts one replica by `safefile-server` from the PATH. */
    public static TestCluster start() throws IOException {
        return start(1, Map.of());
    }

    /** Starts several replicas, with further variables such as settings. They inherit no SAFEFILE_* variable. */
    public static TestCluster start(int replicas, Map<String, String> variables) throws IOException {
        var command = new ProcessBuilder(
                "safefile-server", "dev", "--json", "--until-stdin-closes", "--replicas=" + replicas);
        command.environment().keySet().removeIf(name -> name.startsWith("SAFEFILE_"));
        command.environment().putAll(variables);
        Process server;
        try {
            server = command.start();
        } catch (IOException failure) {
            throw new IOException(failure.getMessage() + ". Install the server, and put it on the PATH.", failure);
        }
        return new TestCluster(server);
    }

    /** A client of all replicas. */
    public SafefileClient client() {
        return client;
    }

    public List<String> addresses() {
        return each("addresses").toList();
    }

    /** The first process of each replica. A killed replica starts again at its address. */
    public List<Long> pids() {
        return each("pids").map(Long::valueOf).toList();
    }

    /** The URL of the web console. */
    public String console() {
        return (String) facts.get("console");
    }

    /** The directory with the files. */
    public Path volume() {
        return Path.of((String) facts.get("volume"));
    }

    /** The end of the server's log. */
    public String log() {
        return log.toString();
    }

    /** Closes the client, ends the cluster and removes its volume. */
    @Override
    public void close() throws IOException {
        client.close();
        server.getOutputStream().close();
        server.onExit().join();
    }

    private Stream<String> each(String name) {
        return ((List<?>) facts.get(name)).stream().map(String::valueOf);
    }

    private Void keepLog() {
        server.errorReader(StandardCharsets.UTF_8).lines().forEach(line -> {
            log.append(line).append('\n');
            log.delete(0, Math.max(0, log.length() - LOG_CHARS_MAX));
        });
        return null;
    }

    private static <T> Future<T> inBackground(Callable<T> work) {
        FutureTask<T> task = new FutureTask<>(work);
        Thread thread = new Thread(task, "safefile-test-cluster");
        thread.setDaemon(true);
        thread.start();
        return task;
    }
}
