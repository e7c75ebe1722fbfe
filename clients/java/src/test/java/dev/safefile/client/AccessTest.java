package dev.safefile.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.safefile.v1.FileOpsServiceGrpc;
import dev.safefile.v1.WriteFileRequest;
import dev.safefile.v1.WriteFileResponse;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class AccessTest {
    private static final String CONFIGURED =
            """
            profile: prod
            profiles:
              prod: { addresses: [a:1, b:1], serverName: s, ca: ca.pem, tokenCommand: [login, --print] }
              2027: { addresses: ["dns:///ci:1"], certificate: ci.pem, key: /ci.key }
              bare: { tokenFile: token }
            """;

    @TempDir
    Path base;

    private Path file(String name) {
        return base.resolve("safefile").resolve(name);
    }

    /** Writes config.yaml, and returns the variables. */
    private Map<String, String> configure(String text, String... variables) throws IOException {
        Files.createDirectories(file(""));
        Files.writeString(file("config.yaml"), text, StandardCharsets.ISO_8859_1);
        Map<String, String> all = new HashMap<>(Map.of("XDG_CONFIG_HOME", base.toString()));
        for (String variable : variables) all.put("SAFEFILE_" + variable.split("=")[0], variable.split("=", -1)[1]);
        return all;
    }

    private Access access(String profile, String... variables) throws IOException {
        return Access.of(new ClientOptions(), profile, configure(CONFIGURED, variables));
    }

    @Test
    void followsTheRulesOfTheCommand() throws IOException {
        List<String> both = List.of("a:1", "b:1");
        List<String> x = List.of("x:1");
        List<String> login = List.of("login", "--print");
        Path ca = file("ca.pem");
        Access ci = new Access(List.of("dns:///ci:1"), null, null, file("ci.pem"), Path.of("/ci.key"), null, null);
        Access onlyX = new Access(x, null, null, null, null, null, null);
        assertEquals(new Access(both, "s", ca, null, null, null, login), access(null));
        assertEquals(onlyX, access(null, "ADDRESS=x:1"));
        assertEquals(new Access(both, "s", ca, null, null, Path.of("t"), null), access(null, "TOKEN_FILE=t"));
        assertEquals(ci, access(null, "PROFILE=2027"));
        assertEquals(new Access(x, "s", ca, null, null, null, login), access(null, "PROFILE=prod", "ADDRESS=x:1"));
        assertEquals(ci, access("2027", "ADDRESS=", "TOKEN_FILE=t"));
        assertEquals(
                new Access(x, null, null, null, null, file("token"), null),
                access("bare", "ADDRESS=x:1", "TOKEN_FILE=t"));
        assertEquals(onlyX, Access.of(new ClientOptions().addresses(x), null, configure(CONFIGURED, "TOKEN_FILE=t")));
        assertEquals(Access.NONE, Access.of(new ClientOptions(), null, Map.of("HOME", base.toString())));
    }

    @Test
    void mistakesAreNamed() throws IOException {
        for (String[] one : new String[][] {
            {"SAFEFILE_ADDRESS is empty", CONFIGURED, "ADDRESS="},
            {"no profile \"x\"", CONFIGURED, "PROFILE=x"},
            {"is no YAML", "profiles: ["},
            {"is no YAML", "profiles: {a: {}, a: {}}"},
            {"must hold `profiles`", ""},
            {"has \"profil\" beside", "profil: a"},
            {"has no settings", "{profile: a, profiles: {a: }}"},
            {"has \"token\" in", "{profile: a, profiles: {a: {token: x}}}"},
            {"a list of texts as addresses", "{profile: a, profiles: {a: {addresses: x}}}"},
            {"a text as ca", "{profile: a, profiles: {a: {ca: 1}}}"},
            {"save it as UTF-8", "profile: café"},
            {"as plain text", "{profile: a, profiles: {a: {addresses: [a.invalid:1], tokenFile: t}}}"},
            {"ended with code 1", "{profile: a, profiles: {a: {tokenCommand: [sh, -c, exit 1]}}}"},
        }) {
            var variables = configure(one[1], Arrays.copyOfRange(one, 2, one.length));
            var failure =
                    assertThrows(RuntimeException.class, () -> SafefileClient.from(variables, null, o -> {}), one[1]);
            assertTrue(failure.getMessage().contains(one[0]), failure.getMessage());
        }
    }

    @Test
    void tokensComeFromTheProfile() throws IOException {
        AtomicInteger calls = new AtomicInteger();
        var files = new FileOpsServiceGrpc.FileOpsServiceImplBase() {
            @Override
            public void writeFile(WriteFileRequest request, StreamObserver<WriteFileResponse> answers) {
                if (calls.incrementAndGet() == 2) {
                    answers.onError(FakeServer.error(Status.Code.UNAUTHENTICATED, "UNAUTHENTICATED", Map.of()));
                    return;
                }
                answers.onNext(WriteFileResponse.getDefaultInstance());
                answers.onCompleted();
            }
        };
        try (FakeServer server = new FakeServer(files)) {
            var variables = configure(
                    """
                    profiles:
                      command: { tokenCommand: [sh, -c, 'printf x >>"$0"; cat "$0"; echo', '%s'] }
                      file: { tokenFile: token }
                    """
                            .formatted(file("runs")),
                    "ADDRESS=" + server.address());
            Consumer<ClientOptions> patient = options -> options.deadline(Duration.ofMinutes(2));
            try (SafefileClient byCommand = SafefileClient.from(variables, "command", patient);
                    SafefileClient byFile = SafefileClient.from(variables, "file", patient)) {
                for (int call = 0; call < 3; call++) byCommand.write("a", new byte[0]);
                Files.writeString(file("token"), "\uFEFFone\r\n");
                byFile.write("a", new byte[0]);
                Files.writeString(file("token"), "two", StandardCharsets.UTF_16LE);
                var refused = assertThrows(UncheckedIOException.class, () -> TextFile.read(file("token")));
                assertTrue(refused.getMessage().contains("not text in UTF-8"));
                Files.writeString(file("token"), "two");
                byFile.write("a", new byte[0]);
            }
            var key = Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER);
            var sent = server.headers.stream().map(headers -> headers.get(key).replace("Bearer ", ""));
            assertEquals(List.of("x", "x", "xx", "xx", "one", "two"), sent.toList());
        }
    }
}
