package safefile

import (
	"context"
	"iter"

	"google.golang.org/grpc"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// Captures protects files that other programs write. The path "" is the whole volume. A request that names no volume
// gets that of the client.
type Captures struct {
	client *Client
	stub   safefilev1.CaptureServiceClient
}

// Start starts a job that gives a revision to everything at and below the path that differs from its history. An empty
// request id becomes a new UUID.
func (c *Captures) Start(ctx context.Context, request *safefilev1.StartCaptureRequest) (*safefilev1.Capture, error) {
	answer, err := c.stub.StartCapture(ctx, inVolume(c.client, request))
	return answer.GetCapture(), err
}

// Run starts a capture and waits for its end. Only the state SUCCEEDED means that everything has a revision.
// onProgress, which may be nil, is called with each state of the job.
func (c *Captures) Run(
	ctx context.Context, request *safefilev1.StartCaptureRequest, onProgress func(*safefilev1.Capture),
) (*safefilev1.Capture, error) {
	capture, err := c.Start(ctx, request)
	if err != nil {
		return nil, err
	}
	for capture, err = range c.Watch(ctx, capture.GetCaptureId()) {
		if err == nil && onProgress != nil {
			onProgress(capture)
		}
	}
	return capture, err
}

// Get returns the present state of a capture.
func (c *Captures) Get(ctx context.Context, captureID string) (*safefilev1.Capture, error) {
	answer, err := c.stub.GetCapture(ctx, &safefilev1.GetCaptureRequest{CaptureId: captureID})
	return answer.GetCapture(), err
}

// List yields the captures, newest first, over all pages. The request may be nil.
func (c *Captures) List(
	ctx context.Context, request *safefilev1.ListCapturesRequest,
) iter.Seq2[*safefilev1.Capture, error] {
	return pages(func(token string) ([]*safefilev1.Capture, string, error) {
		page := inVolume(c.client, request)
		page.PageToken = token
		answer, err := c.stub.ListCaptures(ctx, page)
		return answer.GetCaptures(), answer.GetNextPageToken(), err
	})
}

// Watch yields each state of a capture until it ends. After a broken connection it goes on, at any replica.
func (c *Captures) Watch(ctx context.Context, captureID string) iter.Seq2[*safefilev1.Capture, error] {
	start := func(ctx context.Context, _ string) (grpc.ServerStreamingClient[safefilev1.WatchCaptureResponse], error) {
		return c.stub.WatchCapture(ctx, &safefilev1.WatchCaptureRequest{CaptureId: captureID})
	}
	anywhere := func(*safefilev1.WatchCaptureResponse) string { return "" }
	return func(yield func(*safefilev1.Capture, error) bool) {
		for event, err := range resumed(ctx, c.client.conn, "", start, anywhere, false) {
			if !yield(event.GetCapture(), err) {
				return
			}
		}
	}
}

// Cancel asks a capture to stop. What it has stored stays.
func (c *Captures) Cancel(ctx context.Context, captureID string) (*safefilev1.Capture, error) {
	answer, err := c.stub.CancelCapture(ctx, &safefilev1.CancelCaptureRequest{CaptureId: captureID})
	return answer.GetCapture(), err
}

// Status yields what has no history, and what other programs have changed or deleted. The last event is the summary.
// After a broken connection it fails; call it again.
func (c *Captures) Status(
	ctx context.Context, request *safefilev1.GetStatusRequest,
) iter.Seq2[*safefilev1.GetStatusResponse, error] {
	return streamOnce(ctx, c.client.conn, c.stub.GetStatus, inVolume(c.client, request))
}

// Schedule has a path captured at an interval. An earlier schedule keeps what the request leaves unset.
func (c *Captures) Schedule(
	ctx context.Context, request *safefilev1.SetCaptureScheduleRequest,
) (*safefilev1.CaptureSchedule, error) {
	answer, err := c.stub.SetCaptureSchedule(ctx, inVolume(c.client, request))
	return answer.GetSchedule(), err
}

// Unschedule removes the schedule of a path. It returns false when the path had none.
func (c *Captures) Unschedule(ctx context.Context, path string, options ...CallOption) (bool, error) {
	request := &safefilev1.DeleteCaptureScheduleRequest{Volume: settingsOf(c.client, options).volume, Path: path}
	answer, err := c.stub.DeleteCaptureSchedule(ctx, request)
	return answer.GetDeleted(), err
}

// Schedules returns the schedules of the volume, sorted by path.
func (c *Captures) Schedules(ctx context.Context, options ...CallOption) ([]*safefilev1.CaptureSchedule, error) {
	request := &safefilev1.ListCaptureSchedulesRequest{Volume: settingsOf(c.client, options).volume, PageSize: 1000}
	var schedules []*safefilev1.CaptureSchedule
	for {
		answer, err := c.stub.ListCaptureSchedules(ctx, request)
		if err != nil {
			return nil, err
		}
		schedules = append(schedules, answer.GetSchedules()...)
		request.PageToken = answer.GetNextPageToken()
		if request.PageToken == "" {
			return schedules, nil
		}
	}
}
