package tap

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sleep"
)

// Replace makes a reply the error of the held request. The store never answers the lab.
func (w *world) Replace(_ context.Context, conn uint64, fromClient bool, _ int, data []byte) error {
	if fromClient {
		return nil
	}
	return w.decide(conn, errors.New(string(data)))
}

// refuse strikes the first request to the store.
func (w *world) refuse(t *testing.T, code string, times int) steps.Trial {
	all := w.Catalog.All()
	strike := steps.NewStrike(all[slices.IndexFunc(all, func(s steps.Listed) bool { return s.Errors != "" })].Step, steps.Refuse)
	strike.Error = code
	strike.Times = times

	trial, err := w.Try(t.Context(), strike, w)
	if err != nil && !errors.Is(err, ErrBroken) {
		t.Fatal(err)
	}
	return trial
}

func retrying(attempts int, pause time.Duration) func(*testing.T, *world) {
	return func(_ *testing.T, w *world) {
		w.charge = func(ctx context.Context, id int64) error {
			err := w.incr(ctx, id)
			for n := 1; n < attempts && err != nil && sleep.For(ctx, pause); n++ {
				err = w.incr(ctx, id)
			}
			return err
		}
	}
}

func TestARefusedRequestGetsItsErrorAndIsNotExecuted(t *testing.T) {
	inWorld(t, nil, func(t *testing.T, w *world) {
		trial := w.refuse(t, "READONLY", 1)
		request := trial.Requests[0]
		if !strings.HasPrefix(request.Problem, "-READONLY") || w.charges[request.ID] != 0 || !strings.HasSuffix(trial.Evidence, "READONLY") {
			t.Errorf("the store has %d charges after %+v", w.charges[request.ID], trial)
		}
	})
}

func TestARowOfErrorsGoesToRetriesAndThenToFurtherRequests(t *testing.T) {
	inWorld(t, retrying(5, time.Millisecond), func(t *testing.T, w *world) {
		trial := w.refuse(t, "", 12)
		var charges []int
		for _, request := range trial.Requests {
			charges = append(charges, w.charges[request.ID])
		}

		slices.Sort(charges)
		if !slices.Equal(charges, []int{0, 0, 1}) || !strings.Contains(trial.Evidence, "MISCONF, 12 times") {
			t.Errorf("the requests have %v charges, with the evidence %q", charges, trial.Evidence)
		}
	})
}

func TestTheDiagramTellsARefusedRetryFromAnExecutedOne(t *testing.T) {
	inWorld(t, retrying(5, time.Millisecond), func(t *testing.T, w *world) {
		diagram := strings.Join(steps.Diagram(w.refuse(t, "", 3).Lines), "\n")
		if strings.Count(diagram, "INCR") != 4 || strings.Count(diagram, "refused too") != 2 {
			t.Errorf("the diagram is\n%s", diagram)
		}
	})
}

func TestAPatientClientOutlastsARowOfErrors(t *testing.T) {
	inWorld(t, retrying(5, 4*time.Second), func(t *testing.T, w *world) {
		if trial := w.refuse(t, "", 12); trial.Requests[0].Problem != "" || !strings.Contains(trial.Evidence, "3 times in 10s") {
			t.Errorf("the trial is %+v", trial)
		}
	})
}

func TestARequestGetsNoErrorOfAnotherProtocol(t *testing.T) {
	inWorld(t, nil, func(t *testing.T, w *world) {
		if trial := w.refuse(t, "503", 1); trial.Struck != 0 || trial.Requests[0].Problem != "" {
			t.Errorf("the trial is %+v", trial)
		}
	})
}

func TestARefusalDoesNotCountIfTheServerKeepsItsTransaction(t *testing.T) {
	inTransaction := func(_ *testing.T, w *world) {
		w.charge = func(ctx context.Context, id int64) error {
			return w.dial("api", "store").send(ctx, true, fmt.Sprintf("*1\r\n$5\r\nMULTI\r\nINCR %d\r\nEXEC\r\n", id))
		}
	}
	inWorld(t, inTransaction, func(t *testing.T, w *world) {
		if trial := w.refuse(t, "", 1); trial.Struck != 0 || trial.Requests[0].Problem != errReset.Error() {
			t.Errorf("the trial is %+v", trial)
		}
	})
}
