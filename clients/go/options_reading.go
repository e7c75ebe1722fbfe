package safefile

import (
	"time"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// DepthOption is taken by calls that can work on a whole tree.
type DepthOption struct {
	option
	inList
	inRevisions
	inWatch
	inRemove
	inPastList
	inDeleted
}

// Recursive includes everything below the directory, at any depth.
func Recursive() DepthOption {
	return DepthOption{option: func(s *settings) { s.recursive = true }}
}

// PageOption is taken by listings.
type PageOption struct {
	option
	inList
	inRevisions
	inLocks
	inPastList
	inDeleted
	inOperations
}

// PageSize is the number of entries per page. Default 1,000.
func PageSize(entries int32) PageOption {
	return PageOption{option: func(s *settings) { s.pageSize = entries }}
}

// LeftOutOption is taken by [Client.List] and [Client.FS].
type LeftOutOption struct {
	option
	inList
	inFS
}

// OnLeftOut is called for each entry whose name the service does not take as a path. [Client.List] yields all other
// entries.
func OnLeftOut(tell func(entry *safefilev1.LeftOutEntry)) LeftOutOption {
	return LeftOutOption{option: func(s *settings) { s.onLeftOut = tell }}
}

// RangeOption selects a part of the content.
type RangeOption struct {
	option
	inReads
}

// Offset is the position of the first byte to read.
func Offset(bytes int64) RangeOption {
	return RangeOption{option: func(s *settings) { s.offset = bytes }}
}

// Limit is how many bytes to read at most. 0 reads up to the end.
func Limit(bytes int64) RangeOption {
	return RangeOption{option: func(s *settings) { s.limit = bytes }}
}

// MaxBytesOption is taken by reads and updates.
type MaxBytesOption struct {
	option
	inRead
	inUpdate
}

// MaxBytes limits how much a read takes into memory. Larger content fails with [ErrTooLarge]. Default 64 MiB.
func MaxBytes(bytes int64) MaxBytesOption {
	return MaxBytesOption{option: func(s *settings) { s.bytesMax = bytes }}
}

// ResumeOption is taken by watches.
type ResumeOption struct {
	option
	inWatch
	inRestoreWatch
}

// ResumeAfter continues after the message with this resume token, or cursor.
func ResumeAfter(token string) ResumeOption {
	return ResumeOption{option: func(s *settings) { s.resumeToken = token }}
}

// FollowReleases makes a watch of a deployed path also report the changes of the served release, and a gap at each
// switch.
func FollowReleases() WatchOption {
	return ResumeOption{option: func(s *settings) { s.releases = true }}
}

// TransferOption is taken by uploads.
type TransferOption struct {
	option
	inUpload
}

// Size is the size of the whole content, when known. A source that ends early is then an error and not a shorter file.
func Size(bytes int64) TransferOption {
	return TransferOption{option: func(s *settings) { s.upload.size = &bytes }}
}

// UploadID is the name under which the service keeps the bytes when the stream breaks. Default: a random one. Give a
// name to resume an upload of an earlier process: if the source can be read again, the client then first asks how much
// the service holds. A name stands for one content; uploads that use the same name at once end each other.
func UploadID(id string) TransferOption {
	return TransferOption{option: func(s *settings) { s.upload.uploadID = id }}
}

// OnProgress is called after each chunk with the position of the upload. The position falls back when a stream broke
// and the service holds less than was sent.
func OnProgress(tell func(sentBytes int64)) TransferOption {
	return TransferOption{option: func(s *settings) { s.upload.onProgress = tell }}
}

// OnResume is called with the offset at which the upload resumes, when the service holds a part of it already.
func OnResume(tell func(offset int64)) TransferOption {
	return TransferOption{option: func(s *settings) { s.upload.onResume = tell }}
}

// AnswerWithin is how long the answer may take after the last byte, plus 1 s for each MB. Default: the client's
// deadline.
func AnswerWithin(limit time.Duration) TransferOption {
	return TransferOption{option: func(s *settings) { s.upload.answerWithin = limit }}
}

// ScopeOption is taken by restores.
type ScopeOption struct {
	option
	inRestore
}

// Tree restores everything at and below the path.
func Tree() ScopeOption {
	return ScopeOption{option: func(s *settings) { s.restore.tree = true }}
}

// KeepExisting restores only missing files. Without it existing files are replaced.
func KeepExisting() ScopeOption {
	return OverwritePolicy(safefilev1.OverwritePolicy_OVERWRITE_POLICY_NEVER)
}

// OverwritePolicy says which existing files are replaced. Default: all.
func OverwritePolicy(policy safefilev1.OverwritePolicy) ScopeOption {
	return ScopeOption{option: func(s *settings) { s.restore.overwrite = policy }}
}

// KeepTimes gives the files the modification times that they had.
func KeepTimes() ScopeOption {
	return ScopeOption{option: func(s *settings) { s.restore.keepTimes = true }}
}

// JobUnderLock lets a restore, an undo or a plan act under a client lock. The job fails if the lock ends first.
func JobUnderLock(lockID string) ScopeOption {
	return ScopeOption{option: func(s *settings) { s.lockID = s.guard("lock_id", lockID) }}
}

// AllowWriters lets other callers change the tree meanwhile. Files that they change are left alone and reported.
func AllowWriters() ScopeOption {
	return ScopeOption{option: func(s *settings) { s.restore.allowWriters = true }}
}

// MakeRoom lets a restore that does not fit otherwise drop for good what other programs wrote after the point. Each
// progress lists that in Dropped. It needs the right administer.
func MakeRoom() ScopeOption {
	return ScopeOption{option: func(s *settings) { s.restore.makeRoom = true }}
}

// UnsavedPaths is for [Client.StartPlan], after the caller has saved the plan's Dropped contents. It names the live
// files that could not be read with their listed Etag, and the job does not drop these.
func UnsavedPaths(paths ...string) ScopeOption {
	return ScopeOption{option: func(s *settings) {
		s.restore.makeRoom, s.restore.unsavedPaths = true, append(s.restore.unsavedPaths, paths...)
	}}
}

// Include restores only files that match one of these globs. Only with [Tree].
func Include(globs ...string) ScopeOption {
	return ScopeOption{option: func(s *settings) { s.restore.include = append(s.restore.include, globs...) }}
}

// Exclude leaves out files that match one of these globs. Only with [Tree].
func Exclude(globs ...string) ScopeOption {
	return ScopeOption{option: func(s *settings) { s.restore.exclude = append(s.restore.exclude, globs...) }}
}

// DeleteExtra also deletes files that did not exist then. Only with [Tree].
func DeleteExtra() ScopeOption {
	return ScopeOption{option: func(s *settings) { s.restore.deleteExtra = true }}
}

// ToPath restores to this path and leaves the original one alone. An empty path restores in place.
func ToPath(path string) ScopeOption {
	return ScopeOption{option: func(s *settings) { s.restore.targetPath = path }}
}

// DryRun only reports what would be done.
func DryRun() ScopeOption {
	return ScopeOption{option: func(s *settings) { s.restore.dryRun = true }}
}

// HoldOption is taken when a lock is acquired.
type HoldOption struct {
	option
	inLock
	inLead
}

// Owner is a name of the caller, shown to people who list locks. Default: PROGRAM@HOST:PID.
func Owner(name string) HoldOption {
	return HoldOption{option: func(s *settings) { s.lock.owner = name }}
}

// Session is the same for all locks that a program holds together, so that the service finds deadlocks between them.
// Default: that of the innermost lock in the context, or else the request id.
func Session(name string) HoldOption {
	return HoldOption{option: func(s *settings) { s.lock.session = name }}
}

// TTLOption is taken when a lock is acquired or renewed.
type TTLOption struct {
	option
	inLock
	inRenew
	inLead
}

// TTL is how long the lock lasts unless it is renewed. Default: the server's own.
func TTL(lasts time.Duration) TTLOption {
	return TTLOption{option: func(s *settings) { s.lock.ttl = &lasts }}
}

// LockFilterOption is taken by [Locks.List].
type LockFilterOption struct {
	option
	inLocks
}

// AtOrBelow lists only locks that cover the path or lie below it.
func AtOrBelow(path string) LockFilterOption {
	return LockFilterOption{option: func(s *settings) { s.lock.path = path }}
}

// ClientLocksOnly leaves out the leases of changes.
func ClientLocksOnly() LockFilterOption {
	return LockFilterOption{option: func(s *settings) { s.lock.clientLocksOnly = true }}
}

// RestoreReportOption is taken by the calls that wait for a restore.
type RestoreReportOption struct {
	option
	inRestoreWait
}

// OnRestoreProgress is called with each progress, also the last. For a bar, use FilesProcessed or BytesProcessed.
func OnRestoreProgress(tell func(*safefilev1.RestoreProgress)) RestoreReportOption {
	return RestoreReportOption{option: func(s *settings) { s.restore.onProgress = tell }}
}

// OnRestoreItem is called for each path that has an error or a note, as all have that failed or were left alone.
func OnRestoreItem(tell func(*safefilev1.RestoreItem)) RestoreReportOption {
	return RestoreReportOption{option: func(s *settings) { s.restore.onItem = tell }}
}
