package safefile

import (
	"context"
	"iter"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// Incidents yields what went wrong and what became of it, newest first, over all pages. The request may be nil.
func (c *Client) Incidents(
	ctx context.Context, request *safefilev1.ListIncidentsRequest,
) iter.Seq2[*safefilev1.Incident, error] {
	return pages(func(token string) ([]*safefilev1.Incident, string, error) {
		page := inVolume(c, request)
		page.PageToken = token
		answer, err := c.recovery.ListIncidents(ctx, page)
		return answer.GetIncidents(), answer.GetNextPageToken(), err
	})
}

// CloseIncident closes an alarm. Its good state then stays for 30 days.
func (c *Client) CloseIncident(
	ctx context.Context, incidentID string, options ...CallOption,
) (*safefilev1.Incident, error) {
	request := &safefilev1.CloseIncidentRequest{Volume: settingsOf(c, options).volume, IncidentId: incidentID}
	answer, err := c.recovery.CloseIncident(ctx, request)
	return answer.GetIncident(), err
}
