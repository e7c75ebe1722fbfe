package safefile

import (
	"context"
	"net"
	"reflect"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

func clientOfService(t *testing.T, description *grpc.ServiceDesc, service any) *Client {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	server := newServer()
	server.RegisterService(description, service)
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	client := must(New(listener.Addr().String(), WithVolume("v")))
	t.Cleanup(func() { client.Close() })
	return client
}

func TestHealthLeavesAnUnknownNameUnset(t *testing.T) {
	service := health.NewServer()
	service.SetServingStatus("safefile.changes", healthv1.HealthCheckResponse_NOT_SERVING)
	service.SetServingStatus("safefile.publication", healthv1.HealthCheckResponse_SERVING)
	found := must(clientOfService(t, &healthv1.Health_ServiceDesc, service).Health(t.Context()))
	if !reflect.DeepEqual(found, &Health{Serving: true, TakesChanges: new(false), Published: new(true)}) {
		t.Errorf("found %+v", found)
	}
}

func TestHealthOfAReplica(t *testing.T) {
	if found := must(atReplica(t).Health(t.Context())); !found.Serving || found.Published == nil {
		t.Errorf("found %+v", found)
	}
}

// twoIncidents has one incident on each of two pages.
type twoIncidents struct {
	safefilev1.UnimplementedRecoveryServiceServer
}

func (twoIncidents) ListIncidents(
	_ context.Context, request *safefilev1.ListIncidentsRequest,
) (*safefilev1.ListIncidentsResponse, error) {
	return &safefilev1.ListIncidentsResponse{
		Incidents:     []*safefilev1.Incident{{IncidentId: request.Volume + request.PageToken}},
		NextPageToken: map[string]string{"": "2"}[request.PageToken],
	}, nil
}

func (twoIncidents) CloseIncident(
	_ context.Context, request *safefilev1.CloseIncidentRequest,
) (*safefilev1.CloseIncidentResponse, error) {
	return &safefilev1.CloseIncidentResponse{Incident: &safefilev1.Incident{IncidentId: request.IncidentId}}, nil
}

func TestIncidentsOfAllPagesCanBeClosed(t *testing.T) {
	client := clientOfService(t, &safefilev1.RecoveryService_ServiceDesc, twoIncidents{})
	var closed []string
	for incident, err := range client.Incidents(t.Context(), nil) {
		closed = append(closed, must(client.CloseIncident(t.Context(), must(incident, err).IncidentId)).IncidentId)
	}
	if !reflect.DeepEqual(closed, []string{"v", "v2"}) {
		t.Errorf("closed %q", closed)
	}
}
