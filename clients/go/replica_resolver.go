package safefile

import (
	"cmp"
	"context"
	"hash/maphash"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/attributes"
	"google.golang.org/grpc/resolver"
)

// The least time between two lookups. gRPC's own DNS resolver waits 30 s, in which all replicas may be replaced.
const lookupPause = 250 * time.Millisecond

// generationKey is the attribute of an address that holds failover.generation. With a new value, pick_first takes all
// addresses for new ones: it drains its connection, forgets its backoff, and connects in the order of the list.
type generationKey struct{}

// failoverKey is the attribute of an address that holds the *failover of its client.
type failoverKey struct{}

// resolverBuilder makes the resolver of one client, again each time that its channel has been idle.
type resolverBuilder struct {
	endpoint   endpoint
	failover   *failover
	lookupHost func(ctx context.Context, host string) ([]string, error)
	// Gives the addresses of one name their order.
	seed maphash.Seed
}

func (b resolverBuilder) Scheme() string { return b.endpoint.scheme }

// OverrideAuthority is the host name that requests carry. Otherwise they would carry the text of the whole target.
func (b resolverBuilder) OverrideAuthority(resolver.Target) string { return b.endpoint.list[0] }

func (b resolverBuilder) Build(
	_ resolver.Target, conn resolver.ClientConn, options resolver.BuildOptions,
) (resolver.Resolver, error) {
	ctx, cancel := context.WithCancel(context.Background())
	r := &replicaResolver{resolverBuilder: b, conn: conn, cancel: cancel}
	changed := b.failover.subscribe()
	if b.needsLookup(options) {
		go r.lookUp(ctx)
	} else {
		b.failover.setReplicas(b.endpoint.list)
	}
	go r.publish(ctx, changed)
	return r, nil
}

// needsLookup reports whether the replicas are the IP addresses of one name.
func (b resolverBuilder) needsLookup(options resolver.BuildOptions) bool {
	name := b.endpoint.list[0]
	host, _, _ := net.SplitHostPort(name)
	if _, err := netip.ParseAddr(host); err == nil || host == "" || len(b.endpoint.list) > 1 {
		return false
	}
	// A proxy and the caller's dialer get the name itself. For dns:///, gRPC builds no resolver if there is a proxy.
	proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: &url.URL{Scheme: "https", Host: name}})
	return b.endpoint.scheme == dnsScheme || proxy == nil && options.Dialer == nil
}

// replicaResolver gives gRPC the replicas in the order of failover.
type replicaResolver struct {
	resolverBuilder
	conn   resolver.ClientConn
	cancel context.CancelFunc
}

func (r *replicaResolver) ResolveNow(resolver.ResolveNowOptions) { r.failover.lookUpAgain() }
func (r *replicaResolver) Close()                                { r.cancel() }

// publish does not wait for lookups, because a failover must work while DNS does not.
func (r *replicaResolver) publish(ctx context.Context, changed <-chan struct{}) {
	for await(ctx, changed) {
		var state resolver.State
		replicas, generation := r.failover.order()
		marks := attributes.New(generationKey{}, generation).WithValue(failoverKey{}, r.failover)
		for _, replica := range replicas {
			address := resolver.Address{Addr: replica, Attributes: marks}
			if len(r.endpoint.list) > 1 {
				// A TLS certificate must be for this name. The default is the authority.
				address.ServerName = replica
			}
			state.Addresses = append(state.Addresses, address)
			state.Endpoints = append(state.Endpoints, resolver.Endpoint{Addresses: []resolver.Address{address}})
		}
		// gRPC refuses only an empty list.
		_ = r.conn.UpdateState(state)
	}
}

func (r *replicaResolver) lookUp(ctx context.Context) {
	host, port, _ := net.SplitHostPort(r.endpoint.list[0])
	for {
		limited, cancel := context.WithTimeout(ctx, connectTimeout)
		found, _ := r.lookupHost(limited, host)
		cancel()
		var replicas []string
		for _, ip := range shuffled(found, r.seed) {
			replicas = append(replicas, net.JoinHostPort(ip, port))
		}
		if len(replicas) > 0 {
			r.failover.setReplicas(replicas)
		} else if known, _ := r.failover.order(); len(known) == 0 {
			// gRPC then dials the name, gives the error of DNS to the calls, and asks for a lookup after each backoff.
			r.failover.setReplicas(r.endpoint.list)
		}
		if !sleep(ctx, lookupPause) || !await(ctx, r.failover.lookups) {
			return
		}
	}
}

// shuffled spreads the clients of one name over its addresses. One seed gives the same order after each lookup. The
// family of the first address stays in front, because the system may know that the other one has no route.
func shuffled(ips []string, seed maphash.Seed) []string {
	key := func(ip string) uint64 {
		rank := maphash.String(seed, ip) >> 1
		if strings.Contains(ip, ":") != strings.Contains(ips[0], ":") {
			rank |= 1 << 63
		}
		return rank
	}
	return slices.SortedFunc(slices.Values(ips), func(a, b string) int { return cmp.Compare(key(a), key(b)) })
}

// await returns false when ctx ends before a notification comes.
func await(ctx context.Context, notifications <-chan struct{}) bool {
	select {
	case <-notifications:
		return true
	case <-ctx.Done():
		return false
	}
}
