package main

import (
	"errors"
	"io/fs"
	"syscall"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

var (
	// errNothing says that a directory had no entry of a name. Unlike all other errors, it is no line in the log.
	errNothing = errors.New("nothing has this name")
	// errInterrupted says that the program which waits has got a signal.
	errInterrupted = errors.New("interrupted")
)

// refusal is an error of the mount itself.
type refusal struct {
	errno    syscall.Errno
	sentence string
}

func (r refusal) Error() string { return r.sentence }

// errnoOf logs why a call about a place in the mount has failed, and returns what its program gets. Only a lookup may
// answer ENOENT: the C library takes that for the end of a listing.
func errnoOf(place string, err error) syscall.Errno {
	switch err {
	case errNothing:
		return syscall.ENOENT
	case errInterrupted:
		return syscall.EINTR
	}
	tell("%s: %s", place, sentenceOf(err))
	if own, ok := errors.AsType[refusal](err); ok {
		return own.errno
	}
	if errors.Is(err, fs.ErrPermission) {
		return syscall.EACCES
	}
	return syscall.EIO
}

// isUnanswered reports whether a call has failed for want of a replica that serves, after all its repeats.
func isUnanswered(err error) bool {
	return status.Code(err) == codes.Unavailable || status.Code(err) == codes.DeadlineExceeded
}
