package safefile

import (
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// settings is the sum of the options of one call. A nil pointer means that the option was not given.
type settings struct {
	volume string
	// The field of a guard that was given as an empty text.
	emptyGuard string

	// The mode is that of a local file that is copied.
	keepRights bool

	// Options of a change as a whole.
	requestID    string
	validateOnly bool
	lockWait     *time.Duration
	priority     int32
	labels       map[string]string
	lockID       string
	// The names of those options that were given. A step of a transaction refuses them.
	wholeOnly []string

	// Options about one path.
	etag             string
	ifRevision       *int64
	targetETag       string
	targetIfRevision *int64
	mode             *uint32
	inPlace          bool
	sha256           []byte
	updateTime       *time.Time
	setXattrs        map[string][]byte
	removeXattrs     []string
	overwrite        bool
	fromRevision     int64
	allowExisting    bool
	recursive        bool

	// Options of reads, listings and watches.
	pageSize    int32
	offset      int64
	limit       int64
	bytesMax    int64
	resumeToken string
	releases    bool
	noContents  bool
	onTrouble   func(*Trouble)
	onLeftOut   func(*safefilev1.LeftOutEntry)

	update  updateSettings
	upload  uploadSettings
	restore restoreSettings
	lock    lockSettings
	past    pastSettings
	tree    treeSettings
}

type uploadSettings struct {
	size         *int64
	uploadID     string
	onProgress   func(sentBytes int64)
	onResume     func(offset int64)
	answerWithin time.Duration
}

type restoreSettings struct {
	tree         bool
	overwrite    safefilev1.OverwritePolicy
	keepTimes    bool
	allowWriters bool
	makeRoom     bool
	unsavedPaths []string
	include      []string
	exclude      []string
	deleteExtra  bool
	targetPath   string
	dryRun       bool
	onProgress   func(*safefilev1.RestoreProgress)
	onItem       func(*safefilev1.RestoreItem)
}

type lockSettings struct {
	ttl             *time.Duration
	owner           string
	session         string
	clientLocksOnly bool
	path            string
}

// settingsOf applies options of any family over the settings of the client.
func settingsOf[O interface{ apply(*settings) }](c *Client, options []O) *settings {
	found := &settings{volume: c.volume, bytesMax: wholeBytesMax, pageSize: pageSizeDefault}
	found.update.attempts = updateAttemptsDefault
	for _, option := range options {
		option.apply(found)
	}
	return found
}

// guard returns the value of an option that guards a change. On the wire an empty text means no guard, so checkGuards
// refuses it: it usually comes from a variable that was not set.
func (s *settings) guard(field, value string) string {
	if value == "" {
		s.emptyGuard = field
	}
	return value
}

func (s *settings) checkGuards() error {
	if s.emptyGuard == "" {
		return nil
	}
	return refusal(s.emptyGuard, "must not be empty: give a value, or leave the option out", s.mutation().GetRequestId())
}

// mutation chooses the request id, once for all attempts of the call.
func (s *settings) mutation() *safefilev1.MutationOptions {
	if s.requestID == "" {
		s.requestID = newID()
	}
	return &safefilev1.MutationOptions{
		RequestId:    s.requestID,
		ValidateOnly: s.validateOnly,
		Precondition: preconditionOf(s.etag, s.ifRevision),
		LockWait:     durationOf(s.lockWait),
		Priority:     s.priority,
		Labels:       s.labels,
		LockId:       s.lockID,
		KeepRights:   s.keepRights,
	}
}

func preconditionOf(etag string, ifRevision *int64) *safefilev1.Precondition {
	if etag == "" && ifRevision == nil {
		return nil
	}
	return &safefilev1.Precondition{Etag: etag, IfRevision: ifRevision}
}

func durationOf(given *time.Duration) *durationpb.Duration {
	if given == nil {
		return nil
	}
	return durationpb.New(*given)
}
