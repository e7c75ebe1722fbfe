package safefile

import (
	"context"
	"net"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/status"
)

// A host without power gives these errors, once its neighbours have noticed. gRPC keeps only their text.
var unreachable = regexp.MustCompile(`no route to host|host is down|unreachable`)

// How long the connection of a health check stays open for the next one.
const spareKept = 10 * time.Second

// subchannel is the connection to one replica.
type subchannel struct {
	balancer.SubConn
	channel      balancer.ClientConn
	address      resolver.Address
	hasOwnDialer bool
	// The IP address behind address. Nil before the first call.
	peer atomic.Pointer[net.TCPAddr]
	// The connection of the last health check. After a GOAWAY or a failover, each check needs another than this one.
	spare atomic.Pointer[balancer.SubConn]

	mutex sync.Mutex
	// How many calls have picked this subchannel, and have no stream yet.
	starting int
	isLeft   bool
}

// Shutdown takes effect once every call that has picked the subchannel has its stream. A call that reaches the
// connection after its shutdown would wait in grpc-go until all other calls there have ended, and a watch never does.
func (s *subchannel) Shutdown() {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.isLeft = true
	s.shutDownIfDue()
}

// start counts a call until it has its stream or has failed, which started reports. That function may be called several
// times. The result is false after Shutdown.
func (s *subchannel) start() (started func(), ok bool) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.isLeft {
		return nil, false
	}
	s.starting++
	return sync.OnceFunc(func() {
		s.mutex.Lock()
		defer s.mutex.Unlock()
		s.starting--
		s.shutDownIfDue()
	}), true
}

// shutDownIfDue does not wait: gRPC tries for 5 s to send GOAWAY to a silent replica, which would delay the failover.
func (s *subchannel) shutDownIfDue() {
	if s.isLeft && s.starting == 0 {
		go s.SubConn.Shutdown()
	}
}

// answers reports whether a health check gets any answer, even an error or a refused connection, before ctx ends. The
// check has its own connection, so that it does not queue behind an upload. The caller's interceptors do not see it.
func (s *subchannel) answers(ctx context.Context) bool {
	if spare := s.spare.Swap(nil); spare != nil {
		if checkHealth(ctx, *spare) == nil {
			s.keep(*spare)
			return true
		}
		go (*spare).Shutdown()
	}
	address := s.address
	if peer := s.peer.Load(); peer != nil && !s.hasOwnDialer {
		// A silent DNS server must not look like a silent replica.
		address.Addr = peer.String()
	}
	own, err := s.checkAnew(ctx, address)
	if err == nil {
		s.keep(own)
	}
	return ctx.Err() == nil && (err == nil || !unreachable.MatchString(err.Error()))
}

func (s *subchannel) keep(spare balancer.SubConn) {
	if !s.spare.CompareAndSwap(nil, &spare) {
		go spare.Shutdown()
		return
	}
	time.AfterFunc(spareKept, func() {
		if s.spare.CompareAndSwap(&spare, nil) {
			spare.Shutdown()
		}
	})
}

// checkAnew makes a health check on a new connection. When a server has answered, even with an error, it returns that
// connection, which the caller must shut down.
func (s *subchannel) checkAnew(ctx context.Context, address resolver.Address) (balancer.SubConn, error) {
	connected := make(chan error, 1)
	listener := func(state balancer.SubConnState) {
		// gRPC calls listeners one at a time.
		if state.ConnectivityState != connectivity.Connecting && len(connected) == 0 {
			connected <- state.ConnectionError
		}
	}
	own, err := s.channel.NewSubConn([]resolver.Address{address}, balancer.NewSubConnOptions{StateListener: listener})
	if err != nil {
		return nil, err
	}
	own.Connect()
	select {
	case <-ctx.Done():
		err = ctx.Err()
	case err = <-connected:
	}
	if err == nil {
		err = checkHealth(ctx, own)
	}
	if err != nil {
		own.Shutdown()
		return nil, err
	}
	return own, nil
}

func checkHealth(ctx context.Context, over balancer.SubConn) error {
	stub, release := over.GetOrBuildProducer(healthProducer{})
	defer release()
	_, err := stub.(healthv1.HealthClient).Check(withoutToken(ctx), &healthv1.HealthCheckRequest{})
	if status.Code(err) == codes.Unavailable {
		return err
	}
	return ctx.Err()
}

// healthProducer makes a health stub on one SubConn.
type healthProducer struct{}

func (healthProducer) Build(conn any) (balancer.Producer, func()) {
	return healthv1.NewHealthClient(conn.(grpc.ClientConnInterface)), func() {}
}
