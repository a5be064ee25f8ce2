package atoll

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// Error describes a failed call.
//
// A write may have been committed after [ErrOutcomeUnknown], has been committed after
// [ErrWriteConcernTimeout], and has not after any other reason. [Client.DeletePrefix] and
// [Client.Settle] make several writes, so any error can leave them partly done.
type Error struct {
	Reason Reason
	Detail string
	// Status is the HTTP status, or 0 without a response.
	Status int
	// Problem is the store's whole response (RFC 9457), if the error came from the store.
	Problem json.RawMessage
	// cause is never an earlier attempt's Error, so errors.Is matches only the final reason.
	cause error
}

func (e *Error) Error() string { return e.Reason.Error() + ": " + e.Detail }

// Is reports whether target is the error's [Reason].
func (e *Error) Is(target error) bool { return target == e.Reason }

// Unwrap returns the underlying error, such as that of the context or the network.
func (e *Error) Unwrap() error { return e.cause }

// Reason is a stable error code. Any code is a valid target for [errors.Is], as in
// errors.Is(err, atoll.Reason("CursorExpired")).
type Reason string

func (r Reason) Error() string { return "atoll: " + string(r) }

// Common reasons from the store.
const (
	ErrHomeAway            Reason = "HomeAway"
	ErrInvalidHeader       Reason = "InvalidHeader"
	ErrInvalidKey          Reason = "InvalidKey"
	ErrInvalidToken        Reason = "InvalidToken"
	ErrInvalidValue        Reason = "InvalidValue"
	ErrNotFound            Reason = "NotFound"
	ErrOutcomeUnknown      Reason = "OutcomeUnknown"
	ErrPreconditionFailed  Reason = "PreconditionFailed"
	ErrSessionNotReached   Reason = "SessionNotReached"
	ErrUnauthorized        Reason = "Unauthorized"
	ErrWriteConcernTimeout Reason = "WriteConcernTimeout"
)

// Reasons from the client itself.
const (
	ErrCancelled        Reason = "Cancelled"        // The context was cancelled, or the client is closed.
	ErrInvalidArgument  Reason = "InvalidArgument"  // An argument cannot be obeyed.
	ErrSiblings         Reason = "Siblings"         // The key has several concurrent values.
	ErrTimeout          Reason = "Timeout"          // The context's deadline has passed.
	ErrUnexpectedAnswer Reason = "UnexpectedAnswer" // The response did not come from Atoll.
	ErrUnreachable      Reason = "Unreachable"      // No server responded.
)

type retryClass int

const (
	permanent      retryClass = iota
	retryElsewhere            // Nothing was applied, and another server may succeed.
	retryLater                // Nothing was applied, and no other server would do better.
	maybeApplied
)

func (r Reason) class() retryClass {
	switch r {
	case ErrUnreachable, ErrSessionNotReached, "NoLeader", "Overloaded", "Draining", "Joining",
		"ClockSkew", "RolledBack", "DiskFull", "WrongState":
		return retryElsewhere
	case ErrHomeAway, "NotInForce", "IndexBuilding", "TooManyRequests":
		return retryLater
	case ErrOutcomeUnknown, "Internal", "StorageFailed":
		return maybeApplied
	}
	return permanent
}

// isServerFailure excludes what a healthy server reports when it cannot reach another region.
func (e *Error) isServerFailure() bool {
	if e.Problem != nil && (e.Reason == ErrSessionNotReached || e.Reason == ErrOutcomeUnknown) {
		return false
	}
	return e.Reason.class() == retryElsewhere || e.Reason.class() == maybeApplied
}

// errorf formats like fmt.Errorf, including %w.
func errorf(reason Reason, format string, args ...any) *Error {
	err := fmt.Errorf(format, args...)
	return &Error{Reason: reason, Detail: err.Error(), cause: errors.Unwrap(err)}
}

func invalid(format string, args ...any) error {
	return errorf(ErrInvalidArgument, format, args...)
}

func outcomeUnknown(at *server, last *Error) *Error {
	err := errorf(ErrOutcomeUnknown, "%s may have applied the write. Last error: %s: %s", at.url, string(last.Reason), last.Detail)
	err.cause = last.cause
	return err
}

// interruption returns nil while the caller is still waiting.
func interruption(ctx context.Context) *Error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return errorf(ErrCancelled, "%w", context.Canceled)
	}
	// A socket can report the deadline before the context's own timer fires.
	if deadline, ok := ctx.Deadline(); ctx.Err() != nil || (ok && time.Until(deadline) <= 0) {
		return errorf(ErrTimeout, "%w", context.DeadlineExceeded)
	}
	return nil
}
