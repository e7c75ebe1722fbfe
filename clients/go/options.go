package safefile

import (
	"maps"
	"time"
)

// VolumeOption is taken by every call about paths.
type VolumeOption struct {
	option
	inCall
	inList
	inRevisions
	inReads
	inWatch
	inChanges
	inTransaction
	inRestore
	inLock
	inLocks
	inChangeTree
	inPastList
	inDeleted
	inOperations
	inUpdate
	inFS
	inState
	inLead
}

// InVolume names the volume. Default: that of the client.
func InVolume(name string) VolumeOption {
	return VolumeOption{option: func(s *settings) { s.volume = name }}
}

// RequestIDOption is taken by changes, restores and locks.
type RequestIDOption struct {
	option
	inChanges
	inTransaction
	inRestore
	inLock
	inBreak
	inChangeTree
}

// RequestID makes it safe to repeat the whole call: a second call with the same id and contents returns the outcome of
// the first. Default: a new UUID.
func RequestID(id string) RequestIDOption {
	return RequestIDOption{option: func(s *settings) {
		s.requestID = s.guard("request_id", id)
		s.wholeOnly = append(s.wholeOnly, "RequestID")
	}}
}

// WholeChangeOption is taken by every change, but not by the steps of a transaction.
type WholeChangeOption struct {
	option
	inChanges
	inTransaction
	inChangeTree
	inUpdate
}

// ValidateOnly checks everything and changes nothing.
func ValidateOnly() WholeChangeOption {
	return WholeChangeOption{option: func(s *settings) {
		s.validateOnly = true
		s.wholeOnly = append(s.wholeOnly, "ValidateOnly")
	}}
}

// UnderLock makes the change under a client lock. It fails with LOCK_LOST when the lock has ended. A change with
// the context of [Locks.With] or [HeldLock.Context] needs no such option.
func UnderLock(lockID string) WholeChangeOption {
	return WholeChangeOption{option: func(s *settings) {
		s.lockID = s.guard("lock_id", lockID)
		s.wholeOnly = append(s.wholeOnly, "UnderLock")
	}}
}

// WaitOption is taken by changes, and when a lock is acquired.
type WaitOption struct {
	option
	inChanges
	inTransaction
	inLock
	inChangeTree
	inUpdate
}

// LockWait is how long to wait while another operation holds the path. 0 does not wait. Default: the server's own.
func LockWait(wait time.Duration) WaitOption {
	return WaitOption{option: func(s *settings) {
		s.lockWait = &wait
		s.wholeOnly = append(s.wholeOnly, "LockWait")
	}}
}

// WorkOption is taken by changes and restores, and when a lock is acquired.
type WorkOption struct {
	option
	inChanges
	inTransaction
	inRestore
	inLock
	inChangeTree
	inUpdate
	inLead
}

// Priority is the order among waiting operations: -100 to 100, higher first.
func Priority(priority int32) WorkOption {
	return WorkOption{option: func(s *settings) {
		s.priority = priority
		s.wholeOnly = append(s.wholeOnly, "Priority")
	}}
}

// Label adds a label that is stored with the revision. No secrets.
func Label(key, value string) WorkOption { return Labels(map[string]string{key: value}) }

// Labels adds several labels.
func Labels(labels map[string]string) WorkOption {
	return WorkOption{option: func(s *settings) {
		if s.labels == nil {
			s.labels = map[string]string{}
		}
		maps.Copy(s.labels, labels)
		s.wholeOnly = append(s.wholeOnly, "Labels")
	}}
}

// ConditionOption says what must be true of the path. Otherwise the call fails with PRECONDITION_FAILED. Of several
// options all must hold.
type ConditionOption struct {
	option
	inChanges
	inTreeWrite
	inTreeDirectory
	inTreeLink
	inTreeCopy
}

// IfETag changes the file only if it has exactly this etag.
func IfETag(etag string) ConditionOption {
	return ConditionOption{option: func(s *settings) { s.etag = s.guard("etag", etag) }}
}

// IfRevision changes the file only if it is at exactly this revision. 0 means that nothing is there; otherwise the call
// fails with ALREADY_EXISTS.
func IfRevision(revision int64) ConditionOption {
	return ConditionOption{option: func(s *settings) { s.ifRevision = &revision }}
}

// TargetOption is about the target of a move or copy.
type TargetOption struct {
	option
	inTargets
	inTreeCopy
}

// Overwrite replaces a file at the target; its content stays as a revision. Without it the call fails with
// ALREADY_EXISTS.
func Overwrite() TargetOption {
	return TargetOption{option: func(s *settings) { s.overwrite = true }}
}

// TargetIfETag replaces the target only if it has exactly this etag.
func TargetIfETag(etag string) TargetOption {
	return TargetOption{option: func(s *settings) { s.targetETag = s.guard("etag", etag) }}
}

// TargetIfRevision replaces the target only if it is at exactly this revision. 0 means that nothing is there.
func TargetIfRevision(revision int64) TargetOption {
	return TargetOption{option: func(s *settings) { s.targetIfRevision = &revision }}
}

// SourceOption is about the source of a copy.
type SourceOption struct {
	option
	inCopy
	inTreeCopy
}

// FromRevision copies this revision of the source. Default: the live file.
func FromRevision(revision int64) SourceOption {
	return SourceOption{option: func(s *settings) { s.fromRevision = revision }}
}

// ModeOption is taken by calls that can create a file or directory.
type ModeOption struct {
	option
	inWrite
	inUpload
	inAttributes
	inMakeDirectory
	inTreeWrite
	inTreeDirectory
	inTreeCopy
	inUpdate
}

// Mode sets the permission bits, 0 to 0o777. Default: those of the file. A new file or
// directory obeys the umask of the replica.
func Mode(bits uint32) ModeOption {
	return ModeOption{option: func(s *settings) { s.mode = &bits }}
}

// TimeOption is taken by calls that give a file its modification time.
type TimeOption struct {
	option
	inWrite
	inUpload
	inAttributes
	inLink
	inTreeWrite
	inTreeLink
	inTreeCopy
}

// ModifiedTime gives the file this modification time, as cp -p does. Default: the time of the change. An append refuses
// it.
func ModifiedTime(at time.Time) TimeOption {
	return TimeOption{option: UpdateTime(at).option}
}

// InPlaceOption is taken by appends.
type InPlaceOption struct {
	option
	inWrite
}

// InPlace lets an append write only the new bytes, into the existing file, as a log needs. A program that reads the
// volume directly may see their beginning before their end. InPlace of the result is false if the file had to be
// replaced all the same. A write always replaces its file.
func InPlace() InPlaceOption {
	return InPlaceOption{option: func(s *settings) { s.inPlace = true }}
}

// DigestOption is taken by uploads and patches.
type DigestOption struct {
	option
	inUpload
	inPatch
}

// SHA256 is the digest of the whole new file, when known. A different result is refused with CHECKSUM_MISMATCH.
func SHA256(sum []byte) DigestOption {
	return DigestOption{option: func(s *settings) { s.sha256 = sum }}
}

// AttributeOption is one attribute to change.
type AttributeOption struct {
	option
	inAttributes
}

// UpdateTime sets the modification time, from the year 1 to 9999. Writes and uploads take [ModifiedTime].
func UpdateTime(at time.Time) AttributeOption {
	return AttributeOption{option: func(s *settings) { s.updateTime = &at }}
}

// SetXattr sets an extended attribute, named without the prefix "user."; at most 64 KiB together.
func SetXattr(name string, value []byte) AttributeOption {
	return AttributeOption{option: func(s *settings) {
		if s.setXattrs == nil {
			s.setXattrs = map[string][]byte{}
		}
		s.setXattrs[name] = value
	}}
}

// RemoveXattr removes extended attributes, named without the prefix "user.". A missing one is no error.
func RemoveXattr(names ...string) AttributeOption {
	return AttributeOption{option: func(s *settings) { s.removeXattrs = append(s.removeXattrs, names...) }}
}

// ExistingOption is taken by [Client.MakeDirectory].
type ExistingOption struct {
	option
	inMakeDirectory
}

// AllowExisting succeeds without a change when the directory exists already. Without it the call fails with
// ALREADY_EXISTS.
func AllowExisting() ExistingOption {
	return ExistingOption{option: func(s *settings) { s.allowExisting = true }}
}
