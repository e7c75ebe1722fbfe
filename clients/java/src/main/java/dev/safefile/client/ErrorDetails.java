package dev.safefile.client;

import com.google.protobuf.Any;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.rpc.BadRequest;
import com.google.rpc.ErrorInfo;
import com.google.rpc.PreconditionFailure;
import com.google.rpc.ResourceInfo;
import com.google.rpc.RetryInfo;
import com.google.rpc.Status;
import io.grpc.Metadata;
import java.nio.channels.ClosedChannelException;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;

/** Reads the google.rpc.Status that comes with an error. */
final class ErrorDetails {
    private static final Metadata.Key<byte[]> DETAILS =
            Metadata.Key.of("grpc-status-details-bin", Metadata.BINARY_BYTE_MARSHALLER);
    private static final String DOMAIN = "safefile";

    // How gRPC reports the answers of a proxy.
    private static final Pattern TOO_LARGE = Pattern.compile("HTTP status code 413\\b");
    /** How gRPC reports a stream that the peer has reset, or that has lost a race with the end of its connection. */
    private static final Pattern STREAM_BROKE =
            Pattern.compile("(RST_STREAM|GOAWAY).*error code: ((NO|PROTOCOL|INTERNAL)_ERROR|CANCEL|STREAM_CLOSED)"
                    + "|^http2 exception: .*(GOAWAY|Stream closed)"
                    + "|^unknown stream for connection|^Received unexpected EOS on");

    private ErrorDetails() {}

    /** Converts the error of a call. */
    static SafefileException of(io.grpc.Status status, Metadata trailers) {
        byte[] bytes = trailers == null ? null : trailers.get(DETAILS);
        Optional<Status> found = Optional.ofNullable(bytes).flatMap(ErrorDetails::decode);
        String message =
                found.map(Status::getMessage).filter(text -> !text.isEmpty()).orElse(described(status));
        if (found.isEmpty() && TOO_LARGE.matcher(message).find()) {
            String problem = "A proxy refused the request as too large (HTTP 413). Nothing was changed. "
                    + "Raise the proxy's limit; in nginx it is client_max_body_size.";
            return Failures.own(io.grpc.Status.Code.RESOURCE_EXHAUSTED, problem, Map.of(), Outcome.NOT_COMMITTED);
        }
        // A proxy resets the stream when it has lost its replica.
        boolean broke = found.isEmpty() && (STREAM_BROKE.matcher(message).find() || isClosed(status));
        SafefileException.Facts facts = found.map(ErrorDetails::of).orElse(SafefileException.Facts.NONE);
        return new SafefileException(
                broke ? io.grpc.Status.Code.UNAVAILABLE : status.getCode(), message, facts, status.getCause());
    }

    /** gRPC's Netty transport gives UNKNOWN for a write to a connection that has just closed. */
    private static boolean isClosed(io.grpc.Status status) {
        return status.getCode() == io.grpc.Status.Code.UNKNOWN && status.getCause() instanceof ClosedChannelException;
    }

    /** The message with its cause: "io exception" alone does not say that the connection was refused. */
    private static String described(io.grpc.Status status) {
        String said = status.getDescription() == null ? status.getCode().name() : status.getDescription();
        Throwable cause = status.getCause();
        return cause == null || cause.getMessage() == null ? said : said + ": " + cause.getMessage();
    }

    static SafefileException.Facts of(Status status) {
        // Reasons of other services have other meanings, so only those of Safefile are read.
        Optional<ErrorInfo> info =
                find(status, ErrorInfo.class).filter(found -> found.getDomain().equals(DOMAIN));
        Map<String, String> metadata = info.map(ErrorInfo::getMetadataMap).orElse(Map.of());
        return new SafefileException.Facts(
                info.map(ErrorInfo::getReason).orElse(null),
                outcomeOf(metadata.get("outcome")),
                Map.copyOf(metadata),
                find(status, BadRequest.class).map(ErrorDetails::fields).orElse(List.of()),
                find(status, PreconditionFailure.class)
                        .map(ErrorDetails::conditions)
                        .orElse(List.of()),
                find(status, ResourceInfo.class).map(ErrorDetails::resource).orElse(null),
                find(status, RetryInfo.class).flatMap(ErrorDetails::delay).orElse(null));
    }

    /** Decodes the status. Empty when the bytes are none, because they come from a proxy or another service. */
    private static Optional<Status> decode(byte[] bytes) {
        try {
            return Optional.of(Status.parseFrom(bytes));
        } catch (InvalidProtocolBufferException unreadable) {
            return Optional.empty();
        }
    }

    /** Finds the first detail of a type. Empty also when the details are unreadable: code and message remain. */
    private static <M extends Message> Optional<M> find(Status status, Class<M> type) {
        try {
            for (Any detail : status.getDetailsList()) {
                if (detail.is(type)) return Optional.of(detail.unpack(type));
            }
        } catch (InvalidProtocolBufferException unreadable) {
            return Optional.empty();
        }
        return Optional.empty();
    }

    private static List<SafefileException.FieldViolation> fields(BadRequest found) {
        return found.getFieldViolationsList().stream()
                .map(one -> new SafefileException.FieldViolation(one.getField(), one.getDescription()))
                .toList();
    }

    private static List<SafefileException.ConditionViolation> conditions(PreconditionFailure found) {
        return found.getViolationsList().stream()
                .map(one ->
                        new SafefileException.ConditionViolation(one.getType(), one.getSubject(), one.getDescription()))
                .toList();
    }

    private static SafefileException.Resource resource(ResourceInfo found) {
        return new SafefileException.Resource(found.getResourceType(), found.getResourceName());
    }

    private static Optional<Duration> delay(RetryInfo found) {
        return found.hasRetryDelay() ? Optional.of(Protos.duration(found.getRetryDelay())) : Optional.empty();
    }

    private static Outcome outcomeOf(String name) {
        return Arrays.stream(Outcome.values())
                .filter(outcome -> outcome.name().equals(name))
                .findFirst()
                .orElse(null);
    }
}
