package dev.safefile.client;

import io.grpc.ChannelCredentials;
import io.grpc.ClientInterceptor;
import io.grpc.ManagedChannelBuilder;
import java.net.InetAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** How to reach the service, and the defaults of all calls. */
public final class ClientOptions {
    private static final int CHUNK_BYTES_MAX = 1024 * 1024;

    List<String> addresses = List.of();
    ChannelCredentials credentials;
    Path ca;
    Path certificate;
    Path key;
    String serverName;
    Supplier<String> token;
    boolean renewsToken;
    /** Called before another token is asked for. */
    Runnable onRefused = () -> {};

    Duration deadline = Calls.DEADLINE;
    Duration idle = Duration.ofSeconds(60);
    String volume = "";
    RetryPolicy retry = RetryPolicy.DEFAULT;
    int receiveBytes = 4 * 1024 * 1024;
    int chunkBytes = 256 * 1024;
    Clock clock = new Clock();
    AddressList.Lookup lookup = InetAddress::getAllByName;
    Consumer<ManagedChannelBuilder<?>> channel = builder -> {};

    ClientOptions() {}

    /**
     * One or several host:port. The client uses the first that answers, and the next one when that is UNAVAILABLE or
     * silent. One name with an address for each replica does the same, with or without dns:///.
     */
    public ClientOptions addresses(List<String> hostsAndPorts) {
        addresses = List.copyOf(hostsAndPorts);
        return this;
    }

    /**
     * The PEM file of the authorities that may vouch for the server. It turns on TLS, as `certificate` and `serverName`
     * do. Default: the authorities that Java trusts. Renewed PEM files are used without a restart.
     */
    public ClientOptions ca(Path file) {
        ca = file;
        return this;
    }

    /** The PEM files of the client's certificate, which names the caller, and of its key (PKCS #8). */
    public ClientOptions certificate(Path file, Path keyFile) {
        certificate = file;
        key = keyFile;
        return this;
    }

    /**
     * The name that the server's certificate must have. Default: the host of the first address. For several addresses,
     * give the name that the certificates of all replicas share.
     */
    public ClientOptions serverName(String name) {
        serverName = name;
        return this;
    }

    /** A token that names the caller. It is sent over TLS, or to a loopback address. */
    public ClientOptions token(String text) {
        String checked = Token.checked(text);
        token = () -> checked;
        renewsToken = false;
        return this;
    }

    /**
     * The same for tokens that change: the function is asked for each call. When the service refuses a token, it is asked
     * once more, and the call is repeated once with its request id.
     */
    public ClientOptions token(Supplier<String> source) {
        token = source;
        renewsToken = true;
        return this;
    }

    /** Other credentials of gRPC, in place of `ca` and `certificate`. Default: plain text. */
    public ClientOptions credentials(ChannelCredentials value) {
        credentials = value;
        return this;
    }

    /**
     * How long a call may take, repeats included. The time to wait for a lock is added. Default 30 s, with which a move
     * and a recursive remove get an hour.
     */
    public ClientOptions deadline(Duration length) {
        deadline = length;
        return this;
    }

    /** How long a stream of content may make no progress. Default 60 s. */
    public ClientOptions idle(Duration length) {
        idle = length;
        return this;
    }

    /** The volume of all calls. Default: the replica's only volume. */
    public ClientOptions volume(String name) {
        volume = name;
        return this;
    }

    /** Adds interceptors, which see each attempt of each call. As in gRPC, the last one runs first. */
    public ClientOptions interceptors(ClientInterceptor... interceptors) {
        List<ClientInterceptor> added = List.of(interceptors);
        return channel(builder -> builder.intercept(added));
    }

    /**
     * Sets options of the gRPC channel, after the client's own. gRPC's retries stay off, and the default load-balancing
     * policy stays the client's, which makes the failover.
     */
    public ClientOptions channel(Consumer<ManagedChannelBuilder<?>> configure) {
        channel = channel.andThen(configure);
        return this;
    }

    /** How often an UNAVAILABLE call is repeated. */
    public ClientOptions retry(RetryPolicy policy) {
        retry = policy;
        return this;
    }

    /**
     * How many bytes of a stream the server may send ahead of the reader. Default 4 MiB; HTTP/2's own 64 KiB is slower.
     */
    public ClientOptions receiveBytes(int bytes) {
        receiveBytes = bytes;
        return this;
    }

    /** The size of one chunk of an upload, at most 1 MiB. Default 256 KiB. */
    public ClientOptions chunkBytes(int bytes) {
        if (bytes < 1 || bytes > CHUNK_BYTES_MAX) {
            throw new IllegalArgumentException("chunkBytes must be from 1 to " + CHUNK_BYTES_MAX);
        }
        chunkBytes = bytes;
        return this;
    }
}
