package tap

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/wire/steps"
)

func stepsOf(w *world) (names []string) {
	for _, step := range w.Catalog.All() {
		names = append(names, step.String())
	}
	return names
}

var usualSteps = []string{
	"(load) → api: pay ID", "api → store: INCR charged:ID", "store → api: reply to INCR charged:ID", "api → (load): reply to pay ID",
}

func TestTheStepsOfARequestAreItsMessagesWithoutTheBackground(t *testing.T) {
	inWorld(t, nil, func(t *testing.T, w *world) {
		if got := stepsOf(w); !slices.Equal(got, usualSteps) {
			t.Errorf("the steps are %q", got)
		}
	})
}

func TestAMessageThatOnlyOneExecutionSendsIsNoStep(t *testing.T) {
	once := func(_ *testing.T, w *world) {
		w.charge = func(ctx context.Context, id int64) error {
			if id == 1e8+2 { // the first one that counts
				w.dial("api", "store").send(ctx, true, "*1\r\n$4\r\nINFO\r\n")
			}
			return w.incr(ctx, id)
		}
	}
	inWorld(t, once, func(t *testing.T, w *world) {
		if got := stepsOf(w); !slices.Equal(got, usualSteps) || w.Catalog.Requests[0].Varying != 1 {
			t.Errorf("the steps are %q, and %d messages vary", got, w.Catalog.Requests[0].Varying)
		}
	})
}

func TestEachFaultDoesWhatItsNameSays(t *testing.T) {
	for _, c := range []struct {
		message string
		fault   steps.Fault
		problem error // of the request
		charges int
		events  string
	}{
		{"INCR", steps.Reset, errReset, 0, ""},
		{"reply to INCR", steps.Reset, errReset, 1, ""},
		{"reply to INCR", steps.Close, io.EOF, 1, ""},
		{"reply to INCR", steps.Never, errLate, 1, ""},
		{"reply to INCR", steps.Late, errLate, 1, ""},
		{"pay", steps.Late, nil, 1, ""}, // the load has no timeout
		{"pay", steps.KillReceiver, io.EOF, 0, "kill api, start api"},
		{"INCR", steps.KillReceiver, io.EOF, 1, "kill store, start store"},
		{"INCR", steps.KillSender, io.EOF, 1, "kill api, start api"},
		{"INCR", steps.PauseSender, nil, 1, "pause api, resume api"},
	} {
		inWorld(t, nil, func(t *testing.T, w *world) {
			trial := w.try(t, c.message, c.fault)

			first := slices.MinFunc(trial.Requests, func(a, b steps.Execution) int { return int(a.ID - b.ID) })
			asPlanned := first.Problem == humanize.Error(c.problem) && w.charges[first.ID] == c.charges
			if trial.Struck != 1 || !asPlanned || humanize.List(w.events) != c.events {
				t.Errorf("%s at %s: %+v, with %d charges and the events %q", c.fault, c.message, trial, w.charges[first.ID], w.events)
			}
		})
	}
}

func TestALateMessageArrivesSoonAfterItsCallerHasGivenUpAndASecondRequestHasRun(t *testing.T) {
	inWorld(t, nil, func(t *testing.T, w *world) {
		trial := w.try(t, "INCR", steps.Late)

		arrival := slices.IndexFunc(trial.Lines, func(l steps.Line) bool { return strings.HasSuffix(l.Note, "arrives") })
		second := slices.IndexFunc(trial.Lines, func(l steps.Line) bool { return strings.HasSuffix(l.Note, "succeeds") })
		if second < 0 || arrival < second || trial.Lines[arrival].At < timeout || trial.Lines[arrival].At > 2*timeout {
			t.Errorf("the diagram is %+v", trial.Lines)
		}
	})
}

func TestAFaultCanBeRepeatedInSeveralRequests(t *testing.T) {
	inWorld(t, nil, func(t *testing.T, w *world) {
		strike := steps.NewStrike(w.Catalog.All()[1].Step, steps.Reset)
		strike.Times = 10
		if trial, err := w.Try(t.Context(), strike, w); trial.Struck != 10 || len(trial.Requests) != 10 || err != nil {
			t.Errorf("%+v, with the error %v", trial, err)
		}
	})
}

func TestAStepThatDoesNotComeIsNotStruck(t *testing.T) {
	inWorld(t, nil, func(t *testing.T, w *world) {
		w.charge = func(context.Context, int64) error { return nil }
		if trial := w.try(t, "INCR", steps.Reset); trial.Struck != 0 || trial.Evidence != "3 requests succeeded without this message" {
			t.Errorf("%+v", trial)
		}
	})
}

func TestATrialGivesUpIfItsRequestsFailBeforeTheStep(t *testing.T) {
	inWorld(t, nil, func(t *testing.T, w *world) {
		w.charge = func(context.Context, int64) error { return errReset }
		trial, err := w.Try(t.Context(), steps.NewStrike(w.Catalog.All()[1].Step, steps.Reset), w)
		if trial.Struck != 0 || !errors.Is(err, ErrBroken) {
			t.Errorf("%+v, with the error %v", trial, err)
		}
	})
}

func TestTheWritesOfARequestAreComparedWithThoseWithoutFaults(t *testing.T) {
	honest := func(w *world) func(context.Context, int64) error { return w.incr }
	repeats := func(w *world) func(context.Context, int64) error {
		return func(ctx context.Context, id int64) error {
			if w.incr(ctx, id) == nil {
				return nil
			}
			return w.incr(ctx, id)
		}
	}
	swallows := func(w *world) func(context.Context, int64) error {
		return func(ctx context.Context, id int64) error {
			_ = w.incr(ctx, id) // the planted mistake
			return nil
		}
	}

	for _, c := range []struct {
		api           func(*world) func(context.Context, int64) error
		message, want string
	}{
		{honest, "INCR", ""},
		{honest, "reply to INCR", ""},
		{repeats, "INCR", ""},
		{repeats, "reply to INCR", "doubled INCR charged:ID"},
		{swallows, "INCR", "perhaps lost INCR charged:ID"},
		{swallows, "reply to INCR", ""},
	} {
		inWorld(t, func(_ *testing.T, w *world) { w.charge = c.api(w) }, func(t *testing.T, w *world) {
			w.try(t, c.message, steps.Close)
			if got := w.differences(); got != c.want {
				t.Errorf("after the loss of %s, the differences are %q, want %q", c.message, got, c.want)
			}
		})
	}
}
