package dev.safefile.conformance;

import com.google.gson.JsonObject;
import dev.safefile.client.RetryPolicy;
import dev.safefile.client.SafefileClient;
import io.grpc.ClientInterceptor;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** All verbs of the driver. */
final class Verbs {
    private static final Set<String> CALL = Set.of("deadlineMs", "cancelAfterMs", "traceparent");

    private final Map<String, SafefileClient> clients = new ConcurrentHashMap<>();
    private final Map<String, Verb> verbs = new HashMap<>();
    private final ClientInterceptor[] interceptors;

    Verbs(ClientInterceptor... interceptors) {
        this.interceptors = interceptors;
        add(
                "open",
                this::open,
                "addresses",
                "retry",
                "deadlineMs",
                "idleMs",
                "ca",
                "certificate",
                "key",
                "serverName",
                "token",
                "tokens",
                "tokenFile");
        add("close", this::close);
        add("threads", Verbs::threads);
        add("sleep", Verbs::sleep, "ms");
        add("time", args -> Timing.run(client(args), args), "call", "path", "files", "times");
        add("golden", Golden::decode, "kind", "file");
        new ReadVerbs(this).add();
        new ChangeVerbs(this).add();
        new LockVerbs(this).add();
        new RecipeVerbs(this).add();
        new HistoryVerbs(this).add();
        new PastVerbs(new HistoryVerbs(this)).add();
    }

    JsonObject run(String name, Args args) throws Exception {
        Verb verb = verbs.get(name);
        if (verb == null) throw new IllegalArgumentException("unknown verb " + name);
        args.allow(verb.arguments());
        return verb.action().run(args);
    }

    void add(String name, Verb.Action action, String... arguments) {
        Set<String> names = Stream.concat(Stream.of(arguments), CALL.stream()).collect(Collectors.toUnmodifiableSet());
        verbs.put(name, new Verb(names, action));
    }

    SafefileClient client(Args args) {
        SafefileClient client = args.client() == null ? null : clients.get(args.client());
        if (client == null) throw new IllegalArgumentException("no client " + args.client() + " is open");
        return client;
    }

    private JsonObject open(Args args) {
        SafefileClient client = SafefileClient.of(options -> {
            options.addresses(args.texts("addresses")).interceptors(interceptors);
            args.ifNumber("deadlineMs", ms -> options.deadline(Duration.ofMillis(ms)));
            args.ifNumber("idleMs", ms -> options.idle(Duration.ofMillis(ms)));
            args.ifText("ca", file -> options.ca(Path.of(file)));
            args.ifText("certificate", file -> options.certificate(Path.of(file), Path.of(args.text("key"))));
            args.ifText("serverName", options::serverName);
            args.ifText("token", options::token);
            if (args.has("tokens")) options.token(inTurn(args.texts("tokens")));
            args.ifText("tokenFile", file -> options.token(() -> textOf(file)));
            if (args.has("retry")) {
                options.retry(policy(new Args(args.get("retry").getAsJsonObject(), null)));
            }
        });
        SafefileClient before = clients.put(args.client(), client);
        if (before != null) before.close();
        return new JsonObject();
    }

    /** Returns the next token each time, and the last one for ever. */
    private static Supplier<String> inTurn(List<String> tokens) {
        AtomicInteger asked = new AtomicInteger();
        return () -> tokens.get(Math.min(asked.getAndIncrement(), tokens.size() - 1));
    }

    private static String textOf(String file) {
        try {
            return Files.readString(Path.of(file));
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    private static RetryPolicy policy(Args args) {
        args.allow(Set.of("attemptsMax", "timeMsMax", "backoffMsMin", "backoffMsMax"));
        RetryPolicy usual = RetryPolicy.DEFAULT;
        return new RetryPolicy(
                (int) args.numberOr("attemptsMax", usual.attemptsMax()),
                millis(args, "timeMsMax", usual.timeMax()),
                millis(args, "backoffMsMin", usual.backoffMin()),
                millis(args, "backoffMsMax", usual.backoffMax()));
    }

    private static Duration millis(Args args, String name, Duration otherwise) {
        return Duration.ofMillis(args.numberOr(name, otherwise.toMillis()));
    }

    private JsonObject close(Args args) {
        client(args).close();
        clients.remove(args.client());
        return new JsonObject();
    }

    /** Leaves out the pools of gRPC and the one cleaner, which all clients of a process share. */
    private static JsonObject threads(Args args) {
        JsonObject value = new JsonObject();
        value.addProperty(
                "count",
                Thread.getAllStackTraces().keySet().stream()
                        .filter(thread -> !thread.getName().matches("grpc-.*|Cleaner-0|cancelling"))
                        .count());
        return value;
    }

    private static JsonObject sleep(Args args) throws InterruptedException {
        Thread.sleep(args.number("ms"));
        return new JsonObject();
    }
}
