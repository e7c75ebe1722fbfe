package safefile

import (
	"context"
	"iter"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// GetMirror tells how far the second copy of the history lags.
func (c *Client) GetMirror(ctx context.Context, options ...CallOption) (*safefilev1.Mirror, error) {
	request := &safefilev1.GetMirrorRequest{Volume: settingsOf(c, options).volume}
	answer, err := c.recovery.GetMirror(ctx, request)
	return answer.GetMirror(), err
}

// WaitForMirror returns when all that was acknowledged before the call is in the mirror. Without a deadline in ctx it
// may take an hour.
func (c *Client) WaitForMirror(ctx context.Context, options ...CallOption) (*safefilev1.Mirror, error) {
	ctx, cancel := forMaintenance(ctx)
	defer cancel()
	request := &safefilev1.WaitForMirrorRequest{Volume: settingsOf(c, options).volume}
	answer, err := c.recovery.WaitForMirror(ctx, request)
	return answer.GetMirror(), err
}

// VerifyMirror reads the mirror back against its digests, and yields progress, findings and at last the summary.
func (c *Client) VerifyMirror(
	ctx context.Context, request *safefilev1.VerifyMirrorRequest,
) iter.Seq2[*safefilev1.VerifyMirrorResponse, error] {
	return streamOnce(ctx, c.conn, c.recovery.VerifyMirror, inVolume(c, request))
}

// PruneMirror removes all states but the present one from the mirror, for good. Without a deadline in ctx it may take
// an hour.
func (c *Client) PruneMirror(ctx context.Context, options ...CallOption) (*safefilev1.PruneMirrorResponse, error) {
	ctx, cancel := forMaintenance(ctx)
	defer cancel()
	request := &safefilev1.PruneMirrorRequest{Volume: settingsOf(c, options).volume}
	return c.recovery.PruneMirror(ctx, request)
}
