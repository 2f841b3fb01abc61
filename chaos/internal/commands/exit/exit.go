// Package exit lets a command choose the exit code of raftlab by the error that it returns.
//
//	return exit.Usage("--seed %q is not a number", text) // one line on stderr, and code 64
//	return exit.Code(result.ExitCode)                    // the command has printed its result itself
//
// So a non-nil error need not be a failure, and need not have a text: read it with [Of]. No command calls os.Exit, because
// its deferred calls heal faults and remove containers.
package exit

import (
	"context"
	"errors"
	"fmt"
	"os/exec"

	"raftlab/chaos"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/harness/control"
)

// Status is an error that sets the exit code of raftlab. For all other errors, the exit code is verdict.ExitEnvironment.
type Status struct {
	Code int
	Err  error // nil if the exit code needs no message
}

func (e Status) Error() string { return e.Err.Error() }

func (e Status) Unwrap() error { return e.Err }

// Code ends raftlab with a code, after the command has printed its result.
func Code(code int) Status { return Status{Code: code} }

// With ends raftlab with a code, and prints err unless it is nil.
func With(code int, err error) error { return Status{code, err} }

// ErrInterrupted ends a command that the user has interrupted.
var ErrInterrupted = Code(verdict.ExitInterrupted)

// Usage returns the error for a mistake of the user.
func Usage(format string, args ...any) error {
	return With(verdict.ExitUsage, fmt.Errorf(format, args...))
}

// Of returns the exit code for an error, and the error to print.
func Of(err error) Status {
	if err == nil {
		return Status{Code: verdict.ExitPass}
	}
	e := Status{verdict.ExitEnvironment, err}
	if errors.Is(err, control.ErrOption) {
		e.Code = verdict.ExitUsage
	}
	errors.As(err, &e)
	return e
}

// After returns the exit code of several runs. The parameter `worst` is their worst verdict. After an interrupt, the exit code is
// verdict.ExitInterrupted, unless a run failed.
func After(ctx context.Context, worst chaos.Verdict) error {
	if ctx.Err() != nil && worst != chaos.Fail {
		return ErrInterrupted
	}
	return Code(verdict.ExitCode(worst))
}

// OfChild passes on the exit code of another raftlab, which has printed its own error.
func OfChild(ctx context.Context, err error) error {
	ended, isExit := errors.AsType[*exec.ExitError](err)
	switch {
	case ctx.Err() != nil:
		return ErrInterrupted
	case isExit && ended.Exited():
		return Code(ended.ExitCode())
	}
	return err
}
