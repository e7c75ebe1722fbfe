package safefile

import "github.com/safefile/safefile/clients/go/safefilev1"

// PastListOption is taken by [History.List]: [InVolume], [Recursive], [PageSize], [OnUnknown], [OnNote].
type PastListOption interface {
	apply(*settings)
	isPastList()
}

// DeletedOption is taken by [History.Deleted]: [InVolume], [Recursive], [PageSize].
type DeletedOption interface {
	apply(*settings)
	isDeleted()
}

// OperationsOption is taken by [History.Operations]: [InVolume], [PageSize], [OnWarning].
type OperationsOption interface {
	apply(*settings)
	isOperations()
}

type (
	inPastList   struct{}
	inDeleted    struct{}
	inOperations struct{}
)

func (inPastList) isPastList()     {}
func (inDeleted) isDeleted()       {}
func (inOperations) isOperations() {}

type pastSettings struct {
	follow        bool
	onNotFollowed func()
	onUnknown     func(*safefilev1.PathNote)
	onNote        func(*safefilev1.PathNote)
	onWarning     func(string)
}

// FollowOption is taken by [Client.Revisions].
type FollowOption struct {
	option
	inRevisions
}

// FollowMoves also lists the revisions that the file had under its earlier names. Read Path in each.
func FollowMoves() FollowOption {
	return FollowOption{option: func(s *settings) { s.past.follow = true }}
}

// OnNotFollowed is called when a name was left out, because more than 64 had revisions at the same time. Without it,
// the listing fails.
func OnNotFollowed(tell func()) FollowOption {
	return FollowOption{option: func(s *settings) { s.past.onNotFollowed = tell }}
}

// NoteOption is taken by [History.List] and [History.FS].
type NoteOption struct {
	option
	inPastList
	inFS
}

// OnUnknown is called for each path of which history cannot tell what it held. Without it, such a path fails the
// listing.
func OnUnknown(tell func(unknown *safefilev1.PathNote)) NoteOption {
	return NoteOption{option: func(s *settings) { s.past.onUnknown = tell }}
}

// OnNote is called with a doubt about an entry.
func OnNote(tell func(note *safefilev1.PathNote)) NoteOption {
	return NoteOption{option: func(s *settings) { s.past.onNote = tell }}
}

// WarningOption is taken by [History.Operations].
type WarningOption struct {
	option
	inOperations
}

// OnWarning is called when damage may have hidden operations. Without it, that fails the listing.
func OnWarning(tell func(warning string)) WarningOption {
	return WarningOption{option: func(s *settings) { s.past.onWarning = tell }}
}
