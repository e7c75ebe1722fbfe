package safefile

import (
	"context"

	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

// Health is what a replica says of itself. A field is nil when the health service does not know its name.
type Health struct {
	// Serving is whether the replica takes calls.
	Serving bool
	// TakesChanges is whether it can commit changes.
	TakesChanges *bool
	// StoreReads is whether it can read the stored history.
	StoreReads *bool
	// Published is whether committed changes have reached the live files.
	Published *bool
}

// Health asks the replica that the client uses at present, by grpc.health.v1.
func (c *Client) Health(ctx context.Context) (*Health, error) {
	stub := healthv1.NewHealthClient(c.conn)
	var found [4]*bool
	for at, name := range []string{"", "safefile.changes", "safefile.store", "safefile.publication"} {
		answer, err := stub.Check(ctx, &healthv1.HealthCheckRequest{Service: name})
		if err == nil {
			found[at] = new(answer.GetStatus() == healthv1.HealthCheckResponse_SERVING)
		} else if name == "" || status.Code(err) != codes.NotFound {
			return nil, err
		}
	}
	return &Health{Serving: *found[0], TakesChanges: found[1], StoreReads: found[2], Published: found[3]}, nil
}
