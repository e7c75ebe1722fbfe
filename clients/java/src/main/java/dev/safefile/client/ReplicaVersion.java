package dev.safefile.client;

import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Replicas are upgraded first. An older one may ignore a field of a request, so the client takes no answer from it. */
final class ReplicaVersion {
    static final String VERSION = "0.8.0";
    /** The header in which a replica names its version, before the first message of an answer. */
    static final Metadata.Key<String> HEADER = Metadata.Key.of("safefile-version", Metadata.ASCII_STRING_MARSHALLER);
    /** Takes the place of a message from an older replica. */
    static final Status OUTDATED = Status.FAILED_PRECONDITION.withDescription("The replica is older than this client ("
            + VERSION + "), or a proxy drops its header " + HEADER.name()
            + ". Upgrade the replicas first. The replica may have carried out the call.");

    private static final Pattern NUMBERS = Pattern.compile("(\\d{1,6})\\.(\\d{1,6})\\.");
    private static final long RELEASE = releaseOf(VERSION);

    private ReplicaVersion() {}

    static boolean isOutdated(MethodDescriptor<?, ?> method, Metadata headers) {
        String name = method.getFullMethodName();
        // Any replica may tell its health and its version.
        if (!name.startsWith("safefile.") || name.endsWith("/GetVersion")) return false;
        return releaseOf(String.valueOf(headers.get(HEADER))) < RELEASE;
    }

    /** A number that grows with the first two parts of a version. Negative for anything else. */
    private static long releaseOf(String version) {
        Matcher found = NUMBERS.matcher(version);
        return found.lookingAt() ? Long.parseLong(found.group(1)) * 1_000_000 + Long.parseLong(found.group(2)) : -1;
    }
}
