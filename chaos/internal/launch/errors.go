package launch

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"raftlab/chaos/schedule"
	"raftlab/internal/harness/control"
)

// usageError is a mistake of the user. It counts as control.ErrOption, without the text of that error.
type usageError struct{ error }

func (usageError) Is(target error) bool { return target == control.ErrOption }
func (e usageError) Unwrap() error      { return e.error }

func usage(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// Within returns an error if the value of a flag is smaller than `least` or larger than `most`.
func Within[T cmp.Ordered](flag string, value, least, most T) error {
	if value >= least && value <= most { // NaN is never in the range
		return nil
	}
	return usage("--%s %v must be from %v to %v", flag, value, least, most)
}

// FlagError turns an error of pflag into a message that says which value or flag of the command is possible.
func FlagError(command string, err error) error {
	var invalid *pflag.InvalidValueError
	if !errors.As(err, &invalid) {
		return usage("%w; %s --help-all lists the flags", err, command)
	}
	wanted := map[string]string{"int": "a whole number", "float64": "a number", "bool": "true or false", "duration": "a duration such as 10s"}
	want, known := wanted[invalid.GetFlag().Value.Type()]
	if !known {
		return usage("%w", err)
	}
	return usage("--%s %q is not %s", invalid.GetFlag().Name, invalid.GetValue(), want)
}

// WithoutPrefix removes the text of schedule.ErrSchedule from an error, for a message that begins with the name of the schedule.
func WithoutPrefix(err error) error { return scheduleError{err} }

type scheduleError struct{ error }

func (e scheduleError) Error() string {
	return strings.TrimPrefix(e.error.Error(), schedule.ErrSchedule.Error()+": ")
}
func (e scheduleError) Unwrap() error { return e.error }
