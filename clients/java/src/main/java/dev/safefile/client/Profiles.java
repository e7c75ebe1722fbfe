package dev.safefile.client;

import java.io.UncheckedIOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.snakeyaml.engine.v2.api.Load;
import org.snakeyaml.engine.v2.api.LoadSettings;
import org.snakeyaml.engine.v2.exceptions.YamlEngineException;
import org.snakeyaml.engine.v2.schema.CoreSchema;

/** The config.yaml of the command. The file is read when a profile is asked for. */
record Profiles(Path file) {
    private static final List<String> SETTINGS =
            List.of("addresses", "serverName", "ca", "certificate", "key", "tokenFile", "tokenCommand");

    private record Document(String usual, Map<String, Object> profiles) {}

    static Profiles ofUser(Map<String, String> variables) {
        Path base = Path.of(variables.getOrDefault("XDG_CONFIG_HOME", ""));
        String home = variables.getOrDefault("HOME", "");
        if (!base.isAbsolute()) base = Path.of(home.isEmpty() ? System.getProperty("user.home") : home, ".config");
        return new Profiles(base.resolve("safefile/config.yaml").toAbsolutePath());
    }

    Access named(String name) {
        Document document = read().orElseThrow(() -> fault("does not exist, so there are no profiles"));
        String where = "profile \"" + name + "\"";
        if (!document.profiles.containsKey(name))
            throw fault("has no " + where + ", only: " + document.profiles.keySet());
        Map<String, Object> settings = mapIn(document.profiles.get(name), "has no settings in " + where);
        settings.forEach((setting, value) -> {
            if (!SETTINGS.contains(setting))
                throw fault("has \"" + setting + "\" in " + where + "; known are " + SETTINGS);
            boolean isList = setting.equals("addresses") || setting.equals("tokenCommand");
            if (isList ? isTexts(value) : isText(value)) return;
            throw fault("must have " + (isList ? "a list of texts" : "a text") + " as " + setting + " of " + where);
        });
        return new Access(
                textsIn(settings.get("addresses")),
                (String) settings.get("serverName"),
                fileIn(settings.get("ca")),
                fileIn(settings.get("certificate")),
                fileIn(settings.get("key")),
                fileIn(settings.get("tokenFile")),
                textsIn(settings.get("tokenCommand")));
    }

    /** The profile that the file itself names. Empty when it names none, or when there is no file. */
    Access usual() {
        return read().map(Document::usual).map(this::named).orElse(Access.NONE);
    }

    private Optional<Document> read() {
        Object parsed;
        try {
            LoadSettings settings =
                    LoadSettings.builder().setSchema(new CoreSchema()).build();
            parsed = new Load(settings).loadFromString(TextFile.read(file));
        } catch (UncheckedIOException unread) {
            if (unread.getCause() instanceof NoSuchFileException) return Optional.empty();
            throw new IllegalArgumentException(unread.getMessage(), unread.getCause());
        } catch (YamlEngineException malformed) {
            throw fault("is no YAML: " + malformed.getMessage());
        }
        Map<String, Object> top = mapIn(parsed, "must hold `profiles`");
        for (String key : top.keySet()) {
            if (!key.equals("profile") && !key.equals("profiles")) {
                throw fault("has \"" + key + "\" beside `profile` and `profiles`");
            }
        }
        if (top.containsKey("profile") && !isText(top.get("profile"))) throw fault("must have a name as `profile`");
        var profiles = mapIn(top.getOrDefault("profiles", Map.of()), "must have a map as `profiles`");
        return Optional.of(new Document((String) top.get("profile"), profiles));
    }

    private Map<String, Object> mapIn(Object value, String otherwise) {
        if (!(value instanceof Map<?, ?> map)) throw fault(otherwise);
        Map<String, Object> found = new LinkedHashMap<>();
        // A name may look like a number.
        map.forEach((key, item) -> found.put(String.valueOf(key), item));
        return found;
    }

    /** Names of files are relative to the folder of the configuration, wherever the program runs. */
    private Path fileIn(Object name) {
        return name == null ? null : file.resolveSibling((String) name).normalize();
    }

    private IllegalArgumentException fault(String problem) {
        return new IllegalArgumentException(file + " " + problem);
    }

    private static List<String> textsIn(Object value) {
        return value instanceof List<?> items
                ? items.stream().map(String.class::cast).toList()
                : null;
    }

    private static boolean isText(Object value) {
        return value instanceof String text && !text.isEmpty();
    }

    private static boolean isTexts(Object value) {
        return value instanceof List<?> items
                && !items.isEmpty()
                && items.stream().allMatch(Profiles::isText);
    }
}
