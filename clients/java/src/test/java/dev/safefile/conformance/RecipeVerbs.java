package dev.safefile.conformance;

import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import dev.safefile.client.ChangeEvent;
import dev.safefile.client.ChangeWatch;
import dev.safefile.client.Leader;
import dev.safefile.client.SafefileClient;
import dev.safefile.client.SafefileException;
import dev.safefile.client.State;
import dev.safefile.client.StateOptions;
import dev.safefile.client.Trouble;
import io.grpc.Status;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Iterator;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;

/** The verbs for states, changes and leaders. */
final class RecipeVerbs {
    private final Verbs verbs;
    private final Map<String, Iterator<State>> followers = new ConcurrentHashMap<>();
    private final Map<String, Thread> leads = new ConcurrentHashMap<>();
    private final Map<String, String> troubles = new ConcurrentHashMap<>();

    RecipeVerbs(Verbs verbs) {
        this.verbs = verbs;
    }

    void add() {
        verbs.add("readFiles", this::readFiles, "paths", "textOf", "withoutContents");
        verbs.add("readTree", this::readTree, "path", "textOf", "withoutContents");
        verbs.add("nextState", this::nextState, "path", "handle");
        verbs.add("changes", this::changes, "path", "recursive", "resumeToken", "count");
        verbs.add(
                "lead",
                this::lead,
                "path",
                "ttlMs",
                "owner",
                "handle",
                "target",
                "pauseMs",
                "appends",
                "lastError",
                "ignoresErrors",
                "lingers");
        verbs.add("troubles", this::troubles, "handle");
        verbs.add("resign", this::resign, "handle");
        verbs.add("leader", this::leader, "path");
    }

    private static Consumer<StateOptions> options(Args args) {
        return options -> ReadVerbs.fill(args, options.withoutContents(args.flag("withoutContents")));
    }

    private JsonObject readFiles(Args args) {
        return stateOrText(verbs.client(args).readFiles(args.texts("paths"), options(args)), args);
    }

    private JsonObject readTree(Args args) {
        return stateOrText(verbs.client(args).readTree(args.textOr("path", ""), options(args)), args);
    }

    private static JsonObject stateOrText(State state, Args args) {
        if (args.textOr("textOf", "").isEmpty()) return state(state);
        JsonObject value = new JsonObject();
        state.text(args.text("textOf")).ifPresent(text -> value.addProperty("text", text));
        return value;
    }

    private Consumer<Optional<Trouble>> recorder(Args args) {
        return trouble -> {
            String word =
                    trouble.map(it -> it.error().reason().orElse("unanswered")).orElse("over");
            if (trouble.flatMap(Trouble::workError).isPresent()) word += "+work";
            troubles.merge(args.text("handle"), word, (before, last) -> before + " " + last);
        };
    }

    private JsonObject troubles(Args args) {
        JsonObject value = new JsonObject();
        value.addProperty("troubles", troubles.getOrDefault(args.text("handle"), ""));
        return value;
    }

    private JsonObject nextState(Args args) {
        var states = followers.computeIfAbsent(args.text("handle"), absent -> verbs.client(args)
                .follow(args.textOr("path", ""), options(args).andThen(options -> options.onTrouble(recorder(args))))
                .iterator());
        return state(states.next());
    }

    private static JsonObject state(State state) {
        JsonArray found = new JsonArray();
        state.files().forEach((path, entry) -> {
            JsonObject value = Values.with("file", entry.file());
            value.addProperty("path", path);
            value.add("content", Values.content(entry.content().toByteArray()));
            found.add(value);
        });
        JsonArray missing = new JsonArray();
        state.missing().forEach(missing::add);
        JsonObject value = new JsonObject();
        value.add("found", found);
        value.add("missing", missing);
        value.addProperty("resumeToken", state.resumeToken());
        return value;
    }

    private JsonObject changes(Args args) {
        JsonArray changes = new JsonArray();
        try (ChangeWatch watch = verbs.client(args).changes(args.textOr("path", ""), options -> {
            options.recursive(args.flag("recursive"));
            args.ifText("resumeToken", options::resumeToken);
        })) {
            for (ChangeEvent event : watch.events()) {
                JsonObject change = new JsonObject();
                change.addProperty("path", event.revision().getPath());
                change.addProperty("deleted", event.deleted());
                change.addProperty("endsOperation", event.endsOperation());
                changes.add(change);
                if (changes.size() >= args.number("count")) break;
            }
        }
        JsonObject value = new JsonObject();
        value.add("changes", changes);
        return value;
    }

    private JsonObject lead(Args args) throws InterruptedException {
        SafefileClient client = verbs.client(args);
        AtomicInteger terms = new AtomicInteger();
        Leader<Void, InterruptedException> work = held -> {
            terms.incrementAndGet();
            try {
                for (long count = 0; count < args.numberOr("appends", Long.MAX_VALUE); count++) {
                    if (count > 0) Thread.sleep(args.numberOr("pauseMs", 0));
                    byte[] line = (held.fencingToken() + "\n").getBytes(StandardCharsets.UTF_8);
                    try {
                        client.append(args.text("target"), line);
                    } catch (SafefileException failure) {
                        if (!args.flag("ignoresErrors")) throw failure;
                    }
                }
            } finally {
                while (args.flag("lingers") && leads.containsKey(args.text("handle"))) {
                    Thread.interrupted();
                    LockSupport.parkNanos(10_000_000);
                }
                args.ifText("lastError", message -> {
                    throw new IllegalStateException(message);
                });
            }
            return null;
        };
        leads.put(args.text("handle"), Thread.currentThread());
        try {
            client.lead(args.text("path"), work, options -> {
                args.ifNumber("ttlMs", ms -> options.ttl(Duration.ofMillis(ms)));
                args.ifText("owner", options::owner);
                options.onTrouble(recorder(args));
            });
        } catch (SafefileException failure) {
            if (failure.code() != Status.Code.CANCELLED || leads.containsKey(args.text("handle"))) throw failure;
        }
        JsonObject value = new JsonObject();
        value.addProperty("terms", terms.get());
        return value;
    }

    private JsonObject resign(Args args) {
        leads.remove(args.text("handle")).interrupt();
        return new JsonObject();
    }

    private JsonObject leader(Args args) {
        return verbs.client(args)
                .leader(args.textOr("path", ""), options -> ReadVerbs.fill(args, options))
                .map(lock -> Values.with("lock", lock))
                .orElseGet(JsonObject::new);
    }
}
