package safefile

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"regexp"
	"strings"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	statuspb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// Outcome is what became of the file after a failed change.
type Outcome string

const (
	// NotCommitted means that nothing changed.
	NotCommitted Outcome = "NOT_COMMITTED"
	// Committed means that the change is durable and visible.
	Committed Outcome = "COMMITTED"
	// Unknown means that the change may have been made or not. Repeat the call with the same request id to learn it.
	Unknown Outcome = "UNKNOWN"
)

const (
	errorDomain  = "safefile"
	reasonPrefix = "ERROR_REASON_"
	requestIDKey = "request_id"
)

// FieldViolation says what is wrong with one field of a request.
type FieldViolation struct{ Field, Description string }

// ConditionViolation says which condition did not hold.
type ConditionViolation struct{ Type, Subject, Description string }

// QuotaViolation says which limit was met.
type QuotaViolation struct{ Subject, Description string }

// Resource is what was not found, or was in the way.
type Resource struct{ Type, Name string }

// Error is a failed call: why it failed, and what became of the file.
type Error struct {
	// Code is the gRPC status code.
	Code codes.Code
	// Message is a sentence for people.
	Message string
	// Reason is the name of a safefilev1.ErrorReason without its prefix, as in "LOCK_FENCED". Empty when the error does
	// not come from the service itself, except for "LOCK_LOST", "WATCH_GAP" and the errors about an entry of a [State].
	Reason string
	// Outcome is set for every failed change. It may be empty for a failed read.
	Outcome Outcome
	// Stage is the stage that failed, as in "lock". Empty when no stage ran.
	Stage string
	// Metadata has the values in the message, as text, under the keys that errors.proto lists.
	Metadata map[string]string
	// FieldViolations, ConditionViolations and QuotaViolations say what to correct.
	FieldViolations     []FieldViolation
	ConditionViolations []ConditionViolation
	QuotaViolations     []QuotaViolation
	// RetryAfter is how long to wait before a repeat. Nil when the server does not say.
	RetryAfter *time.Duration
	// Resource is nil when the error is not about one.
	Resource *Resource

	cause error
	// Whether the client has set Reason, which then says nothing about the outcome.
	hasOwnReason bool
}

// isAnswer reports whether the error comes from the service.
func (e *Error) isAnswer() bool { return e.Reason != "" && !e.hasOwnReason }

// Error returns the code, the reason if there is one, and the message.
func (e *Error) Error() string {
	if e.Reason != "" {
		return fmt.Sprintf("safefile: %s %s: %s", e.Status(), e.Reason, e.Message)
	}
	return fmt.Sprintf("safefile: %s: %s", e.Status(), e.Message)
}

// Unwrap returns the cause: an error of gRPC, or that of the context.
func (e *Error) Unwrap() error { return e.cause }

// GRPCStatus makes status.Code and status.FromError work with an Error.
func (e *Error) GRPCStatus() *status.Status { return status.New(e.Code, e.Message) }

// Status is the name of the code, as in "ABORTED".
func (e *Error) Status() string {
	if e.Code == codes.Canceled {
		// gRPC spells this name with two L.
		return "CANCELLED"
	}
	var name strings.Builder
	for at, letter := range e.Code.String() {
		if at > 0 && letter >= 'A' && letter <= 'Z' {
			name.WriteByte('_')
		}
		name.WriteRune(letter)
	}
	return strings.ToUpper(name.String())
}

// Is makes [errors.Is] work with [fs.ErrNotExist], [fs.ErrExist], [fs.ErrPermission], [fs.ErrInvalid] and
// [errors.ErrUnsupported]. Only a missing path is fs.ErrNotExist: an unknown volume, revision or snapshot is not. Is also
// lets [IsReason] find an Error that another one wraps, as in the joined errors of [Locks.With].
func (e *Error) Is(target error) bool {
	switch target {
	case fs.ErrNotExist:
		return e.Reason == "PATH_NOT_FOUND"
	case fs.ErrExist:
		return e.Reason == "ALREADY_EXISTS" || e.Reason == "DIRECTORY_NOT_EMPTY"
	case fs.ErrPermission:
		return e.Code == codes.PermissionDenied || e.Code == codes.Unauthenticated
	case fs.ErrInvalid:
		return e.Reason == "PATH_INVALID" || e.Reason == "ARGUMENT_INVALID"
	case errors.ErrUnsupported:
		return e.Code == codes.Unimplemented
	}
	reason, ok := target.(reasonError)
	return ok && e.Reason == string(reason)
}

// reasonError matches all errors with this reason.
type reasonError string

func (r reasonError) Error() string { return string(r) }

// RequestID is the id with which a failed change can be repeated. Empty when the call was no change.
func (e *Error) RequestID() string { return e.Metadata[requestIDKey] }

// IsReason reports whether err is, or wraps, an [*Error] with this reason.
func IsReason(err error, reason safefilev1.ErrorReason) bool {
	return errors.Is(err, reasonError(strings.TrimPrefix(reason.String(), reasonPrefix)))
}

// ErrorOf converts the error inside a message, such as RestoreItem.Error. Nil when there is none.
func ErrorOf(held *statuspb.Status) error {
	if held.GetCode() == int32(codes.OK) {
		return nil
	}
	return decoded(held)
}

func decoded(held *statuspb.Status) *Error {
	found := &Error{Code: codes.Code(held.GetCode()), Message: held.GetMessage(), Metadata: map[string]string{}}
	// Of each type the first detail counts. An unreadable one is left out: the status itself still says something.
	seen := map[string]bool{}
	for _, packed := range held.GetDetails() {
		name := string(packed.MessageName())
		if seen[name] {
			continue
		}
		if detail, err := packed.UnmarshalNew(); err == nil {
			seen[name] = found.add(detail)
		}
	}
	return found
}

// add takes in one detail. It returns false for an unknown type.
func (e *Error) add(detail proto.Message) bool {
	switch detail := detail.(type) {
	case *errdetails.ErrorInfo:
		if detail.GetDomain() != errorDomain {
			return false
		}
		e.Reason = detail.GetReason()
		maps.Copy(e.Metadata, detail.GetMetadata())
		e.Stage = e.Metadata["stage"]
		switch outcome := Outcome(e.Metadata["outcome"]); outcome {
		case NotCommitted, Committed, Unknown:
			e.Outcome = outcome
		}
	case *errdetails.BadRequest:
		for _, found := range detail.GetFieldViolations() {
			e.FieldViolations = append(e.FieldViolations, FieldViolation{found.GetField(), found.GetDescription()})
		}
	case *errdetails.PreconditionFailure:
		for _, found := range detail.GetViolations() {
			violation := ConditionViolation{found.GetType(), found.GetSubject(), found.GetDescription()}
			e.ConditionViolations = append(e.ConditionViolations, violation)
		}
	case *errdetails.QuotaFailure:
		for _, found := range detail.GetViolations() {
			e.QuotaViolations = append(e.QuotaViolations, QuotaViolation{found.GetSubject(), found.GetDescription()})
		}
	case *errdetails.RetryInfo:
		if delay := detail.GetRetryDelay(); delay != nil {
			wait := delay.AsDuration()
			e.RetryAfter = &wait
		}
	case *errdetails.ResourceInfo:
		e.Resource = &Resource{Type: detail.GetResourceType(), Name: detail.GetResourceName()}
	}
	return true
}

// errorFrom converts the error of a gRPC call. If ctx ended the call, the code says so.
func errorFrom(ctx context.Context, err error) *Error {
	var found *Error
	if errors.As(err, &found) {
		return found
	}
	found = statusOf(err)
	if why := ctx.Err(); why != nil && found.Reason == "" && found.Code == status.FromContextError(why).Code() {
		return endedBy(ctx)
	}
	return found
}

// statusOf decodes an error of gRPC.
func statusOf(err error) *Error {
	found := decoded(status.Convert(err).Proto())
	found.cause = err
	found.explainProxy()
	return found
}

// How gRPC reports the answers of a proxy, and a stream that ends without a status.
var (
	tooLarge    = regexp.MustCompile(`HTTP status code received from server: 413\b`)
	streamBroke = regexp.MustCompile(
		`RST_STREAM with error code: ((NO|PROTOCOL|INTERNAL)_ERROR|CANCEL)|without sending trailers|^unexpected EOF$`)
)

// explainProxy gives the error of a proxy the code that the service would use.
func (e *Error) explainProxy() {
	switch {
	case e.Reason != "":
	case tooLarge.MatchString(e.Message):
		e.Code, e.Outcome = codes.ResourceExhausted, NotCommitted
		e.Message = "A proxy refused the request as too large (HTTP 413). Nothing was changed. " +
			"Raise the proxy's limit; in nginx it is client_max_body_size."
	case (e.Code == codes.Internal || e.Code == codes.Canceled) && streamBroke.MatchString(e.Message):
		// A proxy resets the stream when it has lost its replica, and so does a replica that exits.
		e.Code = codes.Unavailable
	}
}

// endedBy is the error of a call that ctx ended.
func endedBy(ctx context.Context) *Error {
	why := ctx.Err()
	found := &Error{Code: codes.Canceled, Message: "The call was cancelled.", Metadata: map[string]string{}, cause: why}
	if errors.Is(why, context.DeadlineExceeded) {
		found.Code, found.Message = codes.DeadlineExceeded, "The call took longer than its deadline."
	}
	if lost, ok := errors.AsType[*Error](context.Cause(ctx)); ok && lost.Reason == "LOCK_LOST" {
		message := "The call was cancelled, because its lock is lost."
		return lockLost(lost.Metadata["lock_id"], message, errors.Join(why, lost))
	}
	return found
}

// lockLost is the LOCK_LOST that the client reports by itself.
func lockLost(lockID, what string, cause error) *Error {
	return &Error{
		Code: codes.Aborted, Reason: "LOCK_LOST", Message: what + " Acquire a new lock, and read the files again.",
		Metadata: map[string]string{"lock_id": lockID}, cause: cause, hasOwnReason: true,
	}
}

// settle sets the outcome of a failed change where the service gave none.
func (e *Error) settle(requestID string, began bool, unanswered Outcome) *Error {
	if requestID == "" {
		return e
	}
	if e.Outcome == "" {
		said := e.isAnswer() && e.Reason != "OUTCOME_UNKNOWN" && e.Reason != "INTERNAL"
		switch {
		case said, !began, e.Code == codes.Unimplemented, e.Code == codes.Unauthenticated:
			e.Outcome = NotCommitted
		case e.Code == codes.FailedPrecondition:
			// The refused answer of an older replica may have been the result, even before the last message of an upload.
			e.Outcome = Unknown
		default:
			e.Outcome = unanswered
		}
	}
	if e.Metadata[requestIDKey] == "" {
		e.Metadata[requestIDKey] = requestID
	}
	return e
}

// because returns the same error with another cause.
func (e *Error) because(cause error) *Error {
	found := *e
	found.cause = cause
	return &found
}

// dataLoss is the error of damaged or incomplete content.
func dataLoss(path, what string) *Error {
	return &Error{
		Code:     codes.DataLoss,
		Message:  fmt.Sprintf("The content of %s %s. Read it again.", path, what),
		Metadata: map[string]string{"path": path},
	}
}

// refusal is the error with which the service would refuse the request. Nothing was sent.
func refusal(field, problem, requestID string) *Error {
	return &Error{
		Code:            codes.InvalidArgument,
		Message:         fmt.Sprintf("%s %s. Nothing was changed.", field, problem),
		Reason:          "ARGUMENT_INVALID",
		Outcome:         NotCommitted,
		Metadata:        map[string]string{"field": field, "problem": problem, requestIDKey: requestID},
		FieldViolations: []FieldViolation{{Field: field, Description: problem}},
	}
}

// lacking is the error of an answer without a field that every answer has.
func lacking(field, requestID string) *Error {
	found := &Error{Code: codes.Internal, Message: fmt.Sprintf("The server's answer lacks %s.", field)}
	found.Metadata = map[string]string{}
	return found.settle(requestID, true, Unknown)
}
