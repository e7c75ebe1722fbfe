package dev.safefile.client;

import io.grpc.EquivalentAddressGroup;
import io.grpc.NameResolver;
import io.grpc.NameResolverProvider;
import io.grpc.Status;
import io.grpc.StatusOr;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.net.URI;
import java.net.URISyntaxException;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.SplittableRandom;

/**
 * Makes several host:port one target for gRPC: `safefile:///10.0.0.1:7420,10.0.0.2:7420`.
 */
final class AddressList extends NameResolverProvider {
    private static final String SCHEME = "safefile";
    private static final String DNS = "dns:///";
    /** The query of a target for which the JVM's proxy settings apply, as they do for dns:/// in gRPC. */
    private static final String PROXIED = "proxied";

    private static final int PORT_MAX = 65_535;

    static final NameResolver.Args.Key<Lookup> LOOKUP = NameResolver.Args.Key.create("safefile-lookup");
    /** Gives the addresses of one name their order. Without it they keep that of the lookup. */
    static final NameResolver.Args.Key<Long> SEED = NameResolver.Args.Key.create("safefile-seed");

    /** Finds the IP addresses of a host. A test replaces DNS by it. */
    interface Lookup {
        InetAddress[] addressesOf(String host) throws UnknownHostException;
    }

    /** The addresses as one target. gRPC's own resolver for dns:/// would answer a failover from its cache. */
    static String target(List<String> addresses) {
        // The whole list comes first, since a comma may have split a password.
        if (addresses.stream().anyMatch(address -> address.contains("@") || address.contains("="))) {
            throw new IllegalArgumentException("An address of a replica has the form host:port, without a user, a"
                    + " password or a query. The given one is not shown, because it may hold a secret.");
        }
        boolean isName = addresses.size() == 1 && addresses.get(0).startsWith(DNS);
        List<String> plain = isName ? List.of(addresses.get(0).substring(DNS.length())) : addresses;
        plain.forEach(AddressList::parse);
        try {
            // URI escapes the brackets of IPv6 addresses.
            return new URI(SCHEME, "", "/" + String.join(",", plain), isName ? PROXIED : null, null).toString();
        } catch (URISyntaxException impossible) {
            throw new IllegalArgumentException(impossible);
        }
    }

    /** Whether all addresses are loopback addresses, so that plain text does not leave this machine. */
    static boolean isLocal(List<String> addresses) {
        return addresses.stream().allMatch(address -> isLoopback(parse(address.replace(DNS, ""))));
    }

    private static boolean isLoopback(InetSocketAddress address) {
        String host = address.getHostString();
        // A name is not looked up, since it may lead elsewhere tomorrow.
        if (!host.matches("[0-9.]+|.*:.*")) return host.equals("localhost");
        try {
            return InetAddress.getByName(host).isLoopbackAddress();
        } catch (UnknownHostException unknown) {
            return false;
        }
    }

    @Override
    public NameResolver newNameResolver(URI target, NameResolver.Args args) {
        if (!SCHEME.equals(target.getScheme())) return null;
        return new Resolver(
                Arrays.asList(target.getPath().substring(1).split(",")), PROXIED.equals(target.getQuery()), args);
    }

    @Override
    public String getDefaultScheme() {
        return SCHEME;
    }

    @Override
    protected boolean isAvailable() {
        return true;
    }

    /** Lower than that of DNS, which resolves targets without a scheme. */
    @Override
    protected int priority() {
        return 4;
    }

    @Override
    public Collection<Class<? extends SocketAddress>> getProducedSocketAddressTypes() {
        return Set.of(InetSocketAddress.class);
    }

    private static InetSocketAddress parse(String address) {
        int colon = address.lastIndexOf(':');
        String host = colon < 0 ? "" : address.substring(0, colon);
        String digits = address.substring(colon + 1);
        int port = digits.matches("\\d{1,5}") ? Integer.parseInt(digits) : 0;
        // Refused here. Otherwise the first call would fail as if no server answered.
        if (!host.matches("[^\\s/?#@\\\\]+") || port < 1 || port > PORT_MAX) {
            throw new IllegalArgumentException("\"" + address + "\" is no host:port, as 127.0.0.1:7420 or [::1]:7420");
        }
        return InetSocketAddress.createUnresolved(host.replaceAll("^\\[|\\]$", ""), port);
    }

    private static final class Resolver extends NameResolver {
        private final List<String> addresses;
        private final boolean isProxied;
        private final Args args;
        private Listener2 listener;
        private boolean isResolving;

        Resolver(List<String> addresses, boolean isProxied, Args args) {
            this.isProxied = isProxied;
            this.addresses = addresses;
            this.args = args;
        }

        @Override
        public String getServiceAuthority() {
            return addresses.get(0);
        }

        @Override
        public void start(Listener2 started) {
            listener = started;
            refresh();
        }

        /** Looks up the host names again. It is called at each failover, and when no address answers. */
        @Override
        public void refresh() {
            if (isResolving) return;
            isResolving = true;
            Runnable look = () -> {
                StatusOr<List<EquivalentAddressGroup>> found = look();
                ResolutionResult result =
                        ResolutionResult.newBuilder().setAddressesOrError(found).build();
                args.getSynchronizationContext().execute(() -> {
                    isResolving = false;
                    listener.onResult2(result);
                });
            };
            if (args.getOffloadExecutor() == null) look.run();
            else args.getOffloadExecutor().execute(look);
        }

        @Override
        public void shutdown() {}

        /**
         * Spreads the clients of one name over its addresses. One seed gives the same order after each lookup. The
         * family of the first address stays in front, because the system may know that the other one has no route.
         */
        private List<InetAddress> shuffled(InetAddress[] found) {
            Long seed = args.getArg(SEED);
            if (seed == null || addresses.size() > 1) return List.of(found);
            Comparator<InetAddress> byFamily = Comparator.comparing(host -> host.getClass() != found[0].getClass());
            return Arrays.stream(found)
                    .sorted(byFamily.thenComparingLong(host -> new SplittableRandom(seed + host.hashCode()).nextLong()))
                    .toList();
        }

        /** One unknown name does not prevent the use of the others. */
        private StatusOr<List<EquivalentAddressGroup>> look() {
            List<EquivalentAddressGroup> groups = new ArrayList<>();
            IOException failure = null;
            for (String address : addresses) {
                InetSocketAddress named = parse(address);
                try {
                    SocketAddress proxy = isProxied && !isLoopback(named)
                            ? args.getProxyDetector().proxyFor(named)
                            : null;
                    if (proxy != null) return StatusOr.fromValue(List.of(new EquivalentAddressGroup(proxy)));
                    for (InetAddress host : shuffled(args.getArg(LOOKUP).addressesOf(named.getHostString()))) {
                        groups.add(new EquivalentAddressGroup(new InetSocketAddress(host, named.getPort())));
                    }
                } catch (IOException unknown) {
                    failure = unknown;
                }
            }
            if (!groups.isEmpty()) return StatusOr.fromValue(groups);
            return StatusOr.fromStatus(Status.UNAVAILABLE
                    .withDescription("Name resolution failed: " + failure.getMessage())
                    .withCause(failure));
        }
    }
}
