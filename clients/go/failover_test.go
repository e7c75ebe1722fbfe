package safefile

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/test/bufconn"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// member is a server that answers each call with its name.
type member struct {
	*grpc.Server
	refuses, isSilent atomic.Bool
	authority         atomic.Value
}

func serveMember(t *testing.T, name string, listener net.Listener) *member {
	m := &member{}
	m.Server = newServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		m.authority.Store(metadata.ValueFromIncomingContext(stream.Context(), ":authority")[0])
		if m.isSilent.Load() {
			// An answer at this point would race with the caller's deadline.
			<-stream.Context().Done()
			return stream.Context().Err()
		}
		if m.refuses.Load() {
			return failure(codes.Unavailable, "INDEX_UNAVAILABLE", nil)
		}
		return stream.SendMsg(&safefilev1.StatFileResponse{File: &safefilev1.FileInfo{Path: name}})
	}))
	go m.Serve(listener)
	t.Cleanup(m.Stop)
	return m
}

// cluster has members in memory, for tests with a fake clock.
type cluster struct {
	listeners   sync.Map
	dials, open atomic.Int64
}

// countedConn reports its end.
type countedConn struct {
	net.Conn
	onClose func()
}

func (c countedConn) Close() error {
	c.onClose()
	return c.Conn.Close()
}

func (c *cluster) start(t *testing.T, address string) *member {
	listener := bufconn.Listen(1 << 16)
	c.listeners.Store(address, listener)
	return serveMember(t, address, listener)
}

// route sends new connections to another member, as a balancer does.
func (c *cluster) route(address, to string) {
	listener, _ := c.listeners.Load(to)
	c.listeners.Store(address, listener)
}

func (c *cluster) client(t *testing.T, address string, options ...ClientOption) *Client {
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		c.dials.Add(1)
		listener, ok := c.listeners.Load(address)
		if !ok {
			return nil, errors.New("connect: no route to host")
		}
		conn, err := listener.(*bufconn.Listener).DialContext(ctx)
		if err != nil {
			return nil, err
		}
		c.open.Add(1)
		return countedConn{conn, sync.OnceFunc(func() { c.open.Add(-1) })}, nil
	}
	client := must(New(address, append(options, WithDialOptions(grpc.WithContextDialer(dial)))...))
	t.Cleanup(func() { client.Close() })
	return client
}

func expectMember(t *testing.T, client *Client, name string) {
	t.Helper()
	if file, err := client.Stat(t.Context(), ""); file.GetPath() != name {
		t.Errorf("%q answered (%v), not %s", file.GetPath(), err, name)
	}
}

func presentOf(client *Client) *subchannel {
	failover := client.conn.failover
	failover.mutex.Lock()
	defer failover.mutex.Unlock()
	return failover.present
}

// lookups gives each answer once, and then fails.
func lookups(answers ...[]string) ClientOption {
	return func(s *clientSettings) {
		s.lookupHost = func(context.Context, string) (found []string, err error) {
			if len(answers) == 0 {
				return nil, errors.New("DNS is away")
			}
			found, answers = answers[0], answers[1:]
			return found, nil
		}
	}
}

func TestFailoverAmongTheAddressesOfOneName(t *testing.T) {
	for _, prefix := range []string{"", "dns:///"} {
		listener := must(net.Listen("tcp", "127.0.0.2:0"))
		_, port, _ := net.SplitHostPort(listener.Addr().String())
		members := map[string]*member{
			"a": serveMember(t, "a", listener),
			"b": serveMember(t, "b", must(net.Listen("tcp", "127.0.0.3:"+port))),
		}
		attempts := 0
		count := grpc.WithChainUnaryInterceptor(func(
			ctx context.Context, method string, request, answer any,
			conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
		) error {
			attempts++
			return invoke(ctx, method, request, answer, conn, options...)
		})
		name := "localhost:" + port
		client := must(New(prefix+name, lookups([]string{"127.0.0.2", "127.0.0.3"}), WithDialOptions(count)))
		defer client.Close()
		members[must(client.Stat(t.Context(), "")).GetPath()].refuses.Store(true)
		next := members[must(client.Stat(t.Context(), "")).GetPath()]
		if next.authority.Load() != name || attempts < 3 {
			t.Errorf("the authority is %v, and the interceptor saw %d attempts", next.authority.Load(), attempts)
		}
	}
}

func TestFailoverFindsANewAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c cluster
		c.start(t, "127.0.0.2:1").refuses.Store(true)
		c.start(t, "127.0.0.3:1")
		grown := lookups([]string{"127.0.0.2"}, []string{"127.0.0.2", "127.0.0.3"})
		client := c.client(t, "dns:///replicas:1", grown)
		expectMember(t, client, "127.0.0.3:1")
		// The channel becomes idle, and its next resolver gets no answer.
		time.Sleep(2 * time.Hour)
		expectMember(t, client, "127.0.0.3:1")
	})
}

func TestCallsThatFailTogetherCauseOneFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c cluster
		c.start(t, "[::1]:1").refuses.Store(true)
		c.start(t, "127.0.0.3:1")
		c.start(t, "127.0.0.4:1")
		// By itself, pick_first would go from the dead IPv4 address back to the IPv6 one.
		client := c.client(t, "[::1]:1,127.0.0.2:1,127.0.0.3:1,127.0.0.4:1")
		var calls sync.WaitGroup
		for range 20 {
			calls.Go(func() { expectMember(t, client, "127.0.0.3:1") })
		}
		calls.Wait()
	})
}

func TestRollingRestartsCauseNoPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c cluster
		addresses := []string{"a:1", "b:1", "c:1"}
		members := map[string]*member{}
		for _, address := range addresses {
			members[address] = c.start(t, address)
		}
		client := c.client(t, strings.Join(addresses, ","))
		for _, address := range slices.Repeat(addresses, 3) {
			members[address].refuses.Store(true)
			go members[address].GracefulStop()
			began := time.Now()
			if _, err := client.Stat(t.Context(), ""); err != nil || time.Since(began) > 0 {
				t.Errorf("without %s, a call took %s (%v)", address, time.Since(began), err)
			}
			time.Sleep(time.Minute)
			members[address] = c.start(t, address)
		}
	})
}

func TestASingleReplicaReturnsAtAnotherAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c cluster
		c.start(t, "127.0.0.2:1").isSilent.Store(true)
		c.start(t, "127.0.0.3:1")
		old := []string{"127.0.0.2"}
		expectMember(t, c.client(t, "dns:///replica:1", lookups(old, old, old, []string{"127.0.0.3"})), "127.0.0.3:1")
	})
}

func TestAConnectionToASilentReplicaIsBegunAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c cluster
		c.listeners.Store("balancer:1", bufconn.Listen(1))
		c.start(t, "b:1")
		time.AfterFunc(time.Second, func() { c.route("balancer:1", "b:1") })
		began := time.Now()
		if expectMember(t, c.client(t, "balancer:1"), "b:1"); time.Since(began) != connectPatience {
			t.Errorf("the call took %s", time.Since(began))
		}
	})
}

func TestClientsOfOneNameSpread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c cluster
		c.start(t, "127.0.0.2:1")
		c.start(t, "127.0.0.3:1")
		c.start(t, "[::1]:1")
		used := map[string]bool{}
		for range 60 {
			client := c.client(t, "dns:///replicas:1", lookups([]string{"127.0.0.2", "127.0.0.3", "::1"}))
			used[must(client.Stat(t.Context(), "")).GetPath()] = true
		}
		if len(used) != 2 || used["[::1]:1"] {
			t.Errorf("the clients used %v", used)
		}
	})
}

func TestAClientThatWaitsOpensNoConnections(t *testing.T) {
	for hasLeft, dialsWanted := range map[bool]int64{false: 1, true: 3} {
		synctest.Test(t, func(t *testing.T) {
			var c cluster
			a := c.start(t, "a:1")
			a.isSilent.Store(true)
			client := c.client(t, "a:1,b:1")
			time.AfterFunc(time.Second, func() {
				a.isSilent.Store(false)
				if hasLeft {
					// The old connection now takes no check, as after a GOAWAY.
					c.start(t, "b:1")
					client.conn.failover.leave(presentOf(client))
				}
			})
			_, err := client.Stat(t.Context(), "")
			if statusOf(err).Code != codes.DeadlineExceeded || c.dials.Load() > dialsWanted {
				t.Errorf("%d connections, and %v", c.dials.Load(), err)
			}
		})
	}
}

func TestACallThatBeginsDuringAFailoverDoesNotWaitForOtherCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c cluster
		a := c.start(t, "127.0.0.2:1")
		c.start(t, "127.0.0.3:1")
		// gRPC asks for the token after it has chosen the connection, and before it makes the stream.
		type slowKey struct{}
		token := func(ctx context.Context) (string, error) {
			if ctx.Value(slowKey{}) != nil {
				time.Sleep(time.Second)
			}
			return "token", nil
		}
		client := c.client(t, "127.0.0.2:1,127.0.0.3:1", WithTokenSource(token))
		// This call keeps the old connection open, as a watch would.
		a.isSilent.Store(true)
		long, endLong := context.WithCancel(t.Context())
		go client.Stat(long, "")
		synctest.Wait()
		a.isSilent.Store(false)
		old := presentOf(client)

		var calls sync.WaitGroup
		calls.Go(func() {
			began := time.Now()
			_, err := client.Stat(context.WithValue(t.Context(), slowKey{}, true), "")
			if err != nil || time.Since(began) != time.Second {
				t.Errorf("the call took %s (%v)", time.Since(began), err)
			}
		})
		synctest.Wait()
		a.refuses.Store(true)
		expectMember(t, client, "127.0.0.3:1")
		a.refuses.Store(false)
		calls.Wait()

		synctest.Wait()
		if checkHealth(t.Context(), old.SubConn) == nil {
			t.Error("the old connection still takes calls")
		}
		endLong()
		synctest.Wait()
		if open := c.open.Load(); open != 1 {
			t.Errorf("%d connections are open, not only that to the new replica", open)
		}
	})
}

func TestACallWithoutAStreamKeepsNoConnectionOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c cluster
		c.start(t, "127.0.0.2:1").refuses.Store(true)
		c.start(t, "127.0.0.3:1")
		var hasToken atomic.Bool
		token := func(context.Context) (string, error) {
			if !hasToken.Load() {
				return "", errors.New("the issuer is away")
			}
			return "token", nil
		}
		client := c.client(t, "127.0.0.2:1,127.0.0.3:1", WithTokenSource(token))
		if _, err := client.Stat(t.Context(), ""); statusOf(err).Code != codes.Unauthenticated {
			t.Errorf("a call without a token ended with %v", err)
		}
		hasToken.Store(true)
		expectMember(t, client, "127.0.0.3:1")
		synctest.Wait()
		if open := c.open.Load(); open != 1 {
			t.Errorf("%d connections are open, not only that to the new replica", open)
		}
	})
}

func TestTheWatchesOfALostReplicaReturnOverASecond(t *testing.T) {
	for isEndless, wanted := range map[bool]time.Duration{true: 1050 * time.Millisecond, false: 50 * time.Millisecond} {
		retry := newRetry(RetryPolicy{}.withDefaults())
		retry.random = func() float64 { return 1 }
		retry.persist(isEndless)
		if pause, _ := retry.pause(t.Context(), &Error{Code: codes.Unavailable}); pause != wanted {
			t.Errorf("the pause is %s, not %s", pause, wanted)
		}
	}
}

func TestSilence(t *testing.T) {
	for name, each := range map[string]struct {
		address string
		fault   func(*cluster, *member)
		takes   time.Duration
	}{
		"frozen":      {"a:1,b:1", func(*cluster, *member) {}, silentAfter},
		"unreachable": {"a:1,b:1", func(c *cluster, _ *member) { c.listeners.Delete("a:1") }, silentAfter},
		"draining":    {"a:1,b:1", func(_ *cluster, a *member) { go a.GracefulStop() }, deadlineDefault},
		"slow call":   {"a:1,b:1", func(_ *cluster, a *member) { a.isSilent.Store(false) }, deadlineDefault},
		"balancer":    {"a:1", func(c *cluster, _ *member) { c.route("a:1", "b:1") }, silentAfter},
		"one replica": {"a:1", func(*cluster, *member) {}, deadlineDefault},
	} {
		synctest.Test(t, func(t *testing.T) {
			var c cluster
			a := c.start(t, "a:1")
			a.isSilent.Store(true)
			c.start(t, "b:1")
			time.AfterFunc(time.Second, func() { each.fault(&c, a) })
			began := time.Now()
			_, err := c.client(t, each.address).Stat(t.Context(), "")
			if time.Since(began).Truncate(silenceTick) != each.takes || each.takes == silentAfter && err != nil {
				t.Errorf("%s: the call took %s (%v)", name, time.Since(began), err)
			}
		})
	}
}
