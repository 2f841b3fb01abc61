package client

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
)

// A call that returns one of these errors has changed nothing.
var (
	ErrNotFound  = errors.New("client: no such key")
	ErrCondition = errors.New("client: condition failed")
)

// Error describes a call that was refused or got no answer. Use errors.As to get the Error from a returned error.
type Error struct {
	Status  int    // HTTP status of the last answer; zero if there was no answer
	Code    string // error code in the last answer, such as "no_leader" or "overloaded"
	Message string // what is wrong, and what to do
	// Unknown is true if the write may have taken effect, or may still take effect, because a node received it and gave no
	// clear answer. If Unknown is false, the write has not taken effect and never will. OutcomeOf is more exact.
	Unknown bool
	cause   error
	// locked makes the Error match ErrLocked, beside its cause.
	locked bool
	// watching is true for the Error of a watch, which has no outcome.
	watching bool
}

// Is reports whether the target is ErrLocked, and this Error is from a contender that another one has kept from a lock.
func (e *Error) Is(target error) bool { return e.locked && target == ErrLocked }

// versionLost is the code of a write that has taken effect, but whose reply has no version.
const versionLost = "version_lost"

func (e *Error) tookEffect() bool {
	return e.Unknown && (e.Code == resultsForgotten || e.Code == versionLost)
}

// noVersion returns the error for a key that a reply shows without its version.
func noVersion(key string) *Error {
	return &Error{Status: http.StatusOK, Code: "no_version",
		Message: fmt.Sprintf("the response has no version for key %q; configure proxies to pass the ETag header and the body through unchanged", key)}
}

func (e *Error) Error() string {
	outcome := "nothing was done"
	if e.tookEffect() {
		outcome = "the write took effect"
	} else if e.Unknown {
		outcome = "the write may have taken effect"
	}
	if e.watching || strings.HasPrefix(e.Message, outcome) {
		return "client: " + e.Message
	}
	message := strings.TrimSuffix(e.Message, "; nothing was written") // a node knows only its own attempt
	message = strings.TrimSuffix(message, "; nothing was done")
	return "client: " + message + "; " + outcome
}

// Unwrap returns the cause of the Error, or nil. A cause is ErrNotFound, ErrCondition, the error of the context, or the JSON
// error of an invalid list.
func (e *Error) Unwrap() error { return e.cause }

// Outcome says whether a write took effect.
type Outcome int

const (
	OK      Outcome = iota // took effect once
	Failed                 // has not taken effect and never will
	Unknown                // may have taken effect, or may still take effect
)

func (o Outcome) String() string { return [...]string{"ok", "failed", "unknown"}[o] }

// OutcomeOf returns the outcome of a write that returned err.
func OutcomeOf(err error) Outcome {
	var e *Error
	switch {
	case err == nil:
		return OK
	case errors.As(err, &e) && e.tookEffect():
		return OK
	case e != nil && e.Unknown:
		return Unknown
	}
	return Failed
}

func hasCode(err error, code string) bool {
	var e *Error
	return errors.As(err, &e) && e.Code == code
}
