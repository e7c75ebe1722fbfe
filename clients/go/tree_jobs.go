package safefile

import (
	"context"
	"iter"

	"google.golang.org/grpc"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// TreeJobs moves, deletes and copies trees of any size, in batches. A request that names no volume gets that of the
// client.
type TreeJobs struct {
	client *Client
	stub   safefilev1.TreeServiceClient
}

// Start starts a job. Each of its batches is atomic; the whole is not. An empty request id becomes a new UUID.
func (c *TreeJobs) Start(ctx context.Context, request *safefilev1.StartTreeJobRequest) (*safefilev1.TreeJob, error) {
	answer, err := c.stub.StartTreeJob(ctx, inVolume(c.client, request))
	return answer.GetJob(), err
}

// Run starts a job and waits for its end. Only the state SUCCEEDED means that all of it is done.
// onProgress, which may be nil, is called with each state of the job.
func (c *TreeJobs) Run(
	ctx context.Context, request *safefilev1.StartTreeJobRequest, onProgress func(*safefilev1.TreeJob),
) (*safefilev1.TreeJob, error) {
	job, err := c.Start(context.WithValue(ctx, awaitedKey{}, true), request)
	if err != nil {
		return nil, err
	}
	for job, err = range c.Watch(ctx, job.GetJobId()) {
		if err == nil && onProgress != nil {
			onProgress(job)
		}
	}
	return job, err
}

// Get returns the present state of a job.
func (c *TreeJobs) Get(ctx context.Context, jobID string) (*safefilev1.TreeJob, error) {
	answer, err := c.stub.GetTreeJob(ctx, &safefilev1.GetTreeJobRequest{JobId: jobID})
	return answer.GetJob(), err
}

// List yields the jobs, newest first, over all pages. The request may be nil.
func (c *TreeJobs) List(
	ctx context.Context, request *safefilev1.ListTreeJobsRequest,
) iter.Seq2[*safefilev1.TreeJob, error] {
	return pages(func(token string) ([]*safefilev1.TreeJob, string, error) {
		page := inVolume(c.client, request)
		page.PageToken = token
		answer, err := c.stub.ListTreeJobs(ctx, page)
		return answer.GetJobs(), answer.GetNextPageToken(), err
	})
}

// Watch yields each state of a job until it ends. After a broken connection it goes on, at any replica.
func (c *TreeJobs) Watch(ctx context.Context, jobID string) iter.Seq2[*safefilev1.TreeJob, error] {
	start := func(ctx context.Context, _ string) (grpc.ServerStreamingClient[safefilev1.WatchTreeJobResponse], error) {
		return c.stub.WatchTreeJob(ctx, &safefilev1.WatchTreeJobRequest{JobId: jobID})
	}
	anywhere := func(*safefilev1.WatchTreeJobResponse) string { return "" }
	return func(yield func(*safefilev1.TreeJob, error) bool) {
		for event, err := range resumed(ctx, c.client.conn, "", start, anywhere, false) {
			if !yield(event.GetJob(), err) {
				return
			}
		}
	}
}

// Cancel asks a job to stop. The batches that are done stay.
func (c *TreeJobs) Cancel(ctx context.Context, jobID string) (*safefilev1.TreeJob, error) {
	answer, err := c.stub.CancelTreeJob(ctx, &safefilev1.CancelTreeJobRequest{JobId: jobID})
	return answer.GetJob(), err
}
