package safefile

import (
	"strings"
	"time"

	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/balancer/pickfirst"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/resolver"
)

const (
	balancerName   = "safefile_failover"
	balancerConfig = `{"loadBalancingConfig":[{"` + balancerName + `":{}}]}`
	// pick_first interleaves IPv4, IPv6 and names, which could put a failed replica before a working one. With this
	// prefix it recognises no address family.
	opaquePrefix = "replica "
)

func init() { balancer.Register(balancerBuilder{}) }

type balancerBuilder struct{}

func (balancerBuilder) Name() string { return balancerName }

func (balancerBuilder) Build(conn balancer.ClientConn, options balancer.BuildOptions) balancer.Balancer {
	return replicaBalancer{balancer.Get(pickfirst.Name).Build(&balancerConn{conn, options.Dialer != nil}, options)}
}

// replicaBalancer is gRPC's pick_first policy, and tells failover to which replica each call goes.
type replicaBalancer struct{ balancer.Balancer }

func (b replicaBalancer) UpdateClientConnState(state balancer.ClientConnState) error {
	var opaque resolver.State
	for _, endpoint := range state.ResolverState.Endpoints {
		for _, address := range endpoint.Addresses {
			address.Addr = opaquePrefix + address.Addr
			opaque.Endpoints = append(opaque.Endpoints, resolver.Endpoint{Addresses: []resolver.Address{address}})
		}
	}
	return b.Balancer.UpdateClientConnState(balancer.ClientConnState{ResolverState: opaque})
}

// balancerConn is the channel as pick_first sees it.
type balancerConn struct {
	balancer.ClientConn
	hasOwnDialer bool
}

func (c *balancerConn) NewSubConn(
	addresses []resolver.Address, options balancer.NewSubConnOptions,
) (balancer.SubConn, error) {
	address := addresses[0]
	address.Addr = strings.TrimPrefix(address.Addr, opaquePrefix)
	if failover, ok := address.Attributes.Value(failoverKey{}).(*failover); ok {
		generation := address.Attributes.Value(generationKey{}).(int)
		options.StateListener = timingConnections(options.StateListener, func() { failover.onSlowConnection(generation) })
	}
	made, err := c.ClientConn.NewSubConn([]resolver.Address{address}, options)
	if err != nil {
		return nil, err
	}
	return &subchannel{SubConn: made, channel: c.ClientConn, address: address, hasOwnDialer: c.hasOwnDialer}, nil
}

// timingConnections returns a listener that also calls onSlow when a connection takes longer than connectPatience.
func timingConnections(listener func(balancer.SubConnState), onSlow func()) func(balancer.SubConnState) {
	var timer *time.Timer
	return func(state balancer.SubConnState) {
		if timer != nil {
			timer.Stop()
		}
		if state.ConnectivityState == connectivity.Connecting {
			timer = time.AfterFunc(connectPatience, onSlow)
		}
		listener(state)
	}
}

func (c *balancerConn) UpdateState(state balancer.State) {
	state.Picker = replicaPicker{state.Picker}
	c.ClientConn.UpdateState(state)
}

type replicaPicker struct{ balancer.Picker }

func (p replicaPicker) Pick(info balancer.PickInfo) (balancer.PickResult, error) {
	result, err := p.Picker.Pick(info)
	if err != nil {
		return result, err
	}
	picked := result.SubConn.(*subchannel)
	result.SubConn = picked.SubConn
	call := openCallOf(info.Ctx)
	// A Unix socket and the address of a proxy have no generation.
	generation, isReplica := picked.address.Attributes.Value(generationKey{}).(int)
	if call == nil || !isReplica {
		return result, nil
	}
	// With this error, the call waits for the picker that follows the failover.
	started, ok := picked.start()
	if !ok {
		return balancer.PickResult{}, balancer.ErrNoSubConnAvailable
	}
	if !call.failover.assign(call, picked, generation) {
		started()
		return balancer.PickResult{}, balancer.ErrNoSubConnAvailable
	}
	call.started.Store(&started)
	// gRPC calls Done also when it makes no stream. pick_first sets none of its own.
	result.Done = func(balancer.DoneInfo) { started() }
	return result, nil
}
