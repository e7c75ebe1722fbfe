package dev.safefile.client;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** Gets tokens from a program. A token is kept until the service refuses it. */
final class TokenCommand {
    /** A person may have to log in meanwhile. */
    private static final int MINUTES_MAX = 10;

    private final List<String> words;
    private volatile String kept;

    TokenCommand(List<String> words) {
        this.words = words;
    }

    void refused() {
        kept = null;
    }

    synchronized String token() {
        String token = kept;
        if (token == null) kept = token = run();
        return token;
    }

    private String run() {
        Process process = null;
        try {
            process = new ProcessBuilder(words)
                    .redirectError(ProcessBuilder.Redirect.INHERIT)
                    .start();
            process.getOutputStream().close();
            return printedBy(process).get(MINUTES_MAX, TimeUnit.MINUTES);
        } catch (IOException failure) {
            throw noToken(failure.getMessage(), failure);
        } catch (ExecutionException failure) {
            throw noToken(failure.getCause().getMessage(), failure.getCause());
        } catch (TimeoutException failure) {
            throw noToken("it took more than " + MINUTES_MAX + " minutes", failure);
        } catch (InterruptedException interrupt) {
            Thread.currentThread().interrupt();
            throw noToken("the thread was interrupted", interrupt);
        } finally {
            if (process != null) process.destroyForcibly();
        }
    }

    /** Another thread reads, because neither an interrupt nor a timer ends the read of a pipe. */
    private static Future<String> printedBy(Process process) {
        FutureTask<String> printed = new FutureTask<>(() -> {
            byte[] bytes = process.getInputStream().readNBytes(TextFile.BYTES_MAX + 1);
            if (bytes.length > TextFile.BYTES_MAX) throw new IOException("it printed too much");
            if (process.waitFor() != 0) throw new IOException("it ended with code " + process.exitValue());
            return Token.checked(new String(bytes, StandardCharsets.UTF_8).strip());
        });
        Clock.daemons("safefile-token").newThread(printed).start();
        return printed;
    }

    private IllegalStateException noToken(String why, Throwable cause) {
        return new IllegalStateException("the tokenCommand " + words.get(0) + " gave no token: " + why, cause);
    }
}
