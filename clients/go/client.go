package safefile

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/maphash"
	"iter"
	"net"
	"runtime"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// Version is the version of this package.
const Version = "0.8.0"

const (
	deadlineDefault = 30 * time.Second
	idleDefault     = 60 * time.Second
	chunkBytes      = 256 * 1024
	wholeBytesMax   = 64 * 1024 * 1024
	pageSizeDefault = 1_000
	// The most content that WriteFile, AppendFile, PatchFile or a whole transaction may carry.
	dataBytesMax = 1024 * 1024
	// A page of 1,000 long paths fits. A larger message does not come from this service.
	messageBytesMax = 16 * 1024 * 1024
	// How many bytes the server may send ahead of the reader. HTTP/2's own 64 KiB halves the speed.
	streamWindowBytes     = 1024 * 1024
	connectionWindowBytes = 4 * 1024 * 1024
	// A dead connection is noticed after the sum of both times, even by a stream on which the client only listens.
	keepaliveEvery  = 30 * time.Second
	keepaliveAnswer = 15 * time.Second
	connectTimeout  = 20 * time.Second
)

// Client is a client of the Safefile service. Any number of goroutines may share it.
type Client struct {
	// Locks holds paths over several calls. A single change needs no lock: the service locks what it changes.
	Locks *Locks
	// Captures protects files that other programs write.
	Captures *Captures
	// TreeJobs moves, deletes and copies trees of any size, in batches.
	TreeJobs *TreeJobs
	// Snapshots are named states of trees.
	Snapshots *Snapshots
	// History reads files and trees as they were, what is gone, and what changed.
	History *History

	conn     *conn
	files    safefilev1.FileOpsServiceClient
	recovery safefilev1.RecoveryServiceClient
	trees    safefilev1.TreeServiceClient
	volume   string
	updates  updateQueues
}

type clientSettings struct {
	volume      string
	deadline    time.Duration
	idle        time.Duration
	retry       RetryPolicy
	credentials credentials.TransportCredentials
	token       tokenSource
	fixedToken  bool
	onRefused   func()
	profile     *string
	given       access
	dial        []grpc.DialOption
	lookupHost  func(ctx context.Context, host string) ([]string, error)
}

func clientSettingsOf(options []ClientOption) clientSettings {
	settings := clientSettings{deadline: deadlineDefault, idle: idleDefault, lookupHost: net.DefaultResolver.LookupHost}
	for _, option := range options {
		option(&settings)
	}
	return settings
}

// ClientOption is an option of [New] and [FromEnvironment].
type ClientOption func(*clientSettings)

// WithVolume names the volume of all calls. Default: the replica's only volume.
func WithVolume(name string) ClientOption {
	return func(s *clientSettings) { s.volume = name }
}

// WithDeadline limits a call whose context has no deadline, repeats included. The time to wait for a lock is added.
// Default 30 s, with which a move and a recursive remove get an hour.
func WithDeadline(limit time.Duration) ClientOption {
	return func(s *clientSettings) { s.deadline = limit }
}

// WithIdle is how long a stream of content may make no progress, and a watch may be silent. Default 60 s.
func WithIdle(limit time.Duration) ClientOption {
	return func(s *clientSettings) { s.idle = limit }
}

// WithRetry changes how often a call that is UNAVAILABLE is repeated.
func WithRetry(policy RetryPolicy) ClientOption {
	return func(s *clientSettings) { s.retry = policy }
}

// WithTLS encrypts the connection. Default: plain text.
func WithTLS(files TLS) ClientOption {
	return func(s *clientSettings) { s.credentials = &fileCredentials{files} }
}

// WithToken names the caller by a token. It is sent with each call, over TLS, or to a loopback address or Unix socket.
func WithToken(token string) ClientOption {
	return func(s *clientSettings) {
		s.token = func(context.Context) (string, error) { return token, checkToken(token) }
		s.fixedToken = true
	}
}

// WithTokenSource is WithToken for tokens that change: source is asked for each call. When the service refuses a token,
// source is asked once more, and the call is repeated once with its request id.
func WithTokenSource(source func(ctx context.Context) (string, error)) ClientOption {
	return func(s *clientSettings) { s.token, s.fixedToken = source, false }
}

// WithCredentials encrypts the connection by other means than WithTLS.
func WithCredentials(found credentials.TransportCredentials) ClientOption {
	return func(s *clientSettings) { s.credentials = found }
}

// WithDialOptions adds options of gRPC, such as interceptors and stats handlers. They apply to each attempt, at every
// replica. A service config turns failover off unless it has "loadBalancingConfig":[{"safefile_failover":{}}].
func WithDialOptions(options ...grpc.DialOption) ClientOption {
	return func(s *clientSettings) { s.dial = append(s.dial, options...) }
}

// New makes a client of the service at address: host:port, or several separated by commas. One name with an address
// for each replica does the same as a list, with or without dns:///; unix:path is a socket. The client connects at the
// first call. It stays with the first replica that answers, until a call there is UNAVAILABLE or it is silent for 5 s.
// New reads no profile; [FromEnvironment] does.
func New(address string, options ...ClientOption) (*Client, error) {
	settings := clientSettingsOf(options)
	if settings.profile != nil {
		return nil, errors.New("safefile: New reads no profile: give WithProfile to FromEnvironment")
	}
	if settings.given.address != "" || settings.given.tokenFile != "" {
		return nil, errors.New("safefile: only FromEnvironment takes WithAddress and WithTokenFile")
	}
	return connect(address, settings)
}

func connect(address string, given clientSettings) (*Client, error) {
	settings := given
	settings.dial = slices.Clone(given.dial)
	if settings.credentials == nil {
		settings.credentials = insecure.NewCredentials()
	}
	hasOwnDialOptions := len(settings.dial) > 0
	found, err := endpointOf(address)
	if err != nil {
		return nil, err
	}
	if err := settings.check(address, found.local); err != nil {
		return nil, err
	}
	retry := settings.retry.withDefaults()
	if settings.token != nil {
		settings.dial = append(settings.dial, grpc.WithPerRPCCredentials(settings.token))
	}
	if name := settings.credentials.Info().ServerName; name != "" {
		// Otherwise gRPC would expect the name of each address, which the resolver gives it.
		settings.dial = append(settings.dial, grpc.WithAuthority(name))
	}
	options := append([]grpc.DialOption{
		grpc.WithDefaultServiceConfig(balancerConfig),
		grpc.WithTransportCredentials(settings.credentials),
		grpc.WithUserAgent("safefile-go/" + Version),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(messageBytesMax), grpc.ForceCodecV2(newChunkCodec())),
		grpc.WithInitialWindowSize(streamWindowBytes),
		grpc.WithInitialConnWindowSize(connectionWindowBytes),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: keepaliveEvery, Timeout: keepaliveAnswer}),
		// Repeats are made in retry, which knows request ids and outcomes.
		grpc.WithDisableRetry(),
		grpc.WithDisableServiceConfig(),
		// gRPC's default pauses are so long that a restarted server would stay UNAVAILABLE for minutes.
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{
				BaseDelay: retry.BackoffMin, Multiplier: 2, Jitter: 0.2, MaxDelay: max(retry.BackoffMin, retry.BackoffMax),
			},
			MinConnectTimeout: connectTimeout,
		}),
	}, settings.dial...)
	seed := maphash.MakeSeed()
	open := func() (*connection, error) {
		failover := newFailover()
		// These follow the caller's options, so they see each call as it is sent, with the span of an instrumentation.
		channel, err := grpc.NewClient(found.target, append(slices.Clip(options),
			grpc.WithChainUnaryInterceptor(failover.interceptUnary),
			grpc.WithChainStreamInterceptor(failover.interceptStream),
			grpc.WithStatsHandler(sentHandler{}),
			grpc.WithResolvers(resolverBuilder{found, failover, settings.lookupHost, seed}),
		)...)
		return &connection{ClientConn: channel, failover: failover}, err
	}
	first, err := open()
	if err != nil {
		return nil, err
	}
	pool := &connectionPool{first: first, open: open}
	shared := &conn{
		pool: pool, retry: retry, deadline: settings.deadline, idle: settings.idle,
		renews: settings.token != nil && !settings.fixedToken, onRefused: settings.onRefused,
		locks: newOwnLocks(), failover: first.failover, mayKeepMessages: hasOwnDialOptions,
		reopen: func() (*Client, error) { return connect(address, given) },
	}
	shared.closeDropped = runtime.AddCleanup(shared, func(pool *connectionPool) { go pool.close() }, pool)
	client := &Client{
		conn:     shared,
		files:    safefilev1.NewFileOpsServiceClient(shared),
		recovery: safefilev1.NewRecoveryServiceClient(shared),
		trees:    safefilev1.NewTreeServiceClient(shared),
		volume:   settings.volume,
	}
	client.Locks = &Locks{client: client, stub: safefilev1.NewLockServiceClient(shared)}
	client.TreeJobs = &TreeJobs{client: client, stub: client.trees}
	client.Captures = &Captures{client: client, stub: safefilev1.NewCaptureServiceClient(shared)}
	client.Snapshots = &Snapshots{client: client, stub: safefilev1.NewSnapshotServiceClient(shared)}
	client.History = &History{client: client, stub: safefilev1.NewHistoryServiceClient(shared)}
	return client, nil
}

// check refuses credentials that cannot be used, before anything is sent.
func (s *clientSettings) check(address string, local bool) error {
	if files, ok := s.credentials.(*fileCredentials); ok {
		if _, err := files.config(); err != nil {
			return fmt.Errorf("safefile: TLS cannot be used: %w", err)
		}
	}
	if s.token == nil {
		return nil
	}
	if s.credentials.Info().SecurityProtocol == insecure.NewCredentials().Info().SecurityProtocol && !local {
		return fmt.Errorf(
			"safefile: a token would travel to %s as plain text, so nothing was sent: use WithTLS", address)
	}
	if s.fixedToken {
		if _, err := s.token(context.Background()); err != nil {
			return fmt.Errorf("safefile: %w", err)
		}
	}
	return nil
}

// Close closes the connection, and ends all calls, watches and renewals. Held locks count as lost, and expire.
// [Client.Lead] releases its lock once its work has ended, so wait for Lead before the program exits.
func (c *Client) Close() error {
	c.conn.isClosing.Store(true)
	c.conn.endLeads()
	c.conn.closeDropped.Stop()
	return c.conn.pool.close()
}

// Conn is the connection for the generated stubs: safefilev1.NewAdminServiceClient(client.Conn()). Unary calls have the
// same deadline, repeats and errors as the methods of Client, and a change without a request id gets one. Streams have
// the same errors. Both fail over with the client. The locks of a context are added to unary calls only.
func (c *Client) Conn() grpc.ClientConnInterface { return c.conn }

// Stat describes the file or directory at a path; "" is the root.
func (c *Client) Stat(ctx context.Context, path string, options ...CallOption) (*safefilev1.FileInfo, error) {
	s := settingsOf(c, options)
	answer, err := c.files.StatFile(ctx, &safefilev1.StatFileRequest{Volume: s.volume, Path: path})
	if err != nil {
		return nil, err
	}
	return answer.GetFile(), nil
}

// List yields the entries of a directory, sorted, over all pages.
func (c *Client) List(
	ctx context.Context, path string, options ...ListOption,
) iter.Seq2[*safefilev1.FileInfo, error] {
	s := settingsOf(c, options)
	return pages(func(token string) ([]*safefilev1.FileInfo, string, error) {
		answer, err := c.files.ListFiles(ctx, &safefilev1.ListFilesRequest{
			Volume: s.volume, Path: path, Recursive: s.recursive, PageSize: s.pageSize, PageToken: token,
		})
		if s.onLeftOut != nil {
			for _, entry := range answer.GetLeftOut() {
				s.onLeftOut(entry)
			}
		}
		return answer.GetFiles(), answer.GetNextPageToken(), err
	})
}

// Write creates or replaces a file. More than 1 MiB is sent as an upload.
func (c *Client) Write(
	ctx context.Context, path string, data []byte, options ...WriteOption,
) (*safefilev1.MutationResult, error) {
	return c.write(ctx, path, data, settingsOf(c, options))
}

func (c *Client) write(ctx context.Context, path string, data []byte, s *settings) (*safefilev1.MutationResult, error) {
	if err := s.checkGuards(); err != nil {
		return nil, err
	}
	if len(data) > dataBytesMax {
		return c.upload(ctx, path, inMemory(data), s)
	}
	sum := sha256.Sum256(data)
	request := &safefilev1.WriteFileRequest{
		Volume: s.volume, Path: path, Options: s.mutation(), Data: data, Mode: s.mode, Sha256: sum[:],
		UpdateTime: timestampOf(s.updateTime),
	}
	answer, err := c.files.WriteFile(ctx, request)
	return resultOf(answer, err, s)
}

// Remove deletes a file. Its content stays readable as the revision BackupRevision of the result.
func (c *Client) Remove(
	ctx context.Context, path string, options ...RemoveOption,
) (*safefilev1.MutationResult, error) {
	s := settingsOf(c, options)
	if err := s.checkGuards(); err != nil {
		return nil, err
	}
	request := &safefilev1.DeleteFileRequest{
		Volume: s.volume, Path: path, Options: s.mutation(), Recursive: s.recursive,
	}
	answer, err := c.files.DeleteFile(ctx, request)
	return resultOf(answer, err, s)
}

// Watch yields the changes of a file or tree as they are committed, in order for each path, until ctx ends. The first
// message comes at once: every change committed after it is reported. After a broken connection the watch resumes by
// itself. [Client.Changes] yields the changes alone, without heartbeats.
func (c *Client) Watch(
	ctx context.Context, path string, options ...WatchOption,
) iter.Seq2[*safefilev1.WatchFilesResponse, error] {
	s := settingsOf(c, options)
	start := func(
		ctx context.Context, token string,
	) (grpc.ServerStreamingClient[safefilev1.WatchFilesResponse], error) {
		return c.files.WatchFiles(ctx, &safefilev1.WatchFilesRequest{
			Volume: s.volume, Path: path, Recursive: s.recursive, ResumeToken: token, FollowReleases: s.releases,
		})
	}
	return resumed(ctx, c.conn, s.resumeToken, start, (*safefilev1.WatchFilesResponse).GetResumeToken, true)
}

// withResult is the answer to a change.
type withResult interface {
	GetResult() *safefilev1.MutationResult
}

// resultOf returns the result that every answer to a change has.
func resultOf(answer withResult, err error, s *settings) (*safefilev1.MutationResult, error) {
	if err != nil {
		return nil, err
	}
	if result := answer.GetResult(); result != nil {
		return result, nil
	}
	return nil, lacking("the result", s.requestID)
}
