package run

import (
	"context"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos/internal/judge"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/schedule"
	"raftlab/harness/workload"
	"raftlab/linearizability"
)

func crashOfN1(t *testing.T) schedule.Schedule {
	t.Helper()
	s, err := schedule.ParseSchedule(strings.NewReader("seed 1\nat 100ms crash n1 for 1s\nend 2s"))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestTheReportIsWrittenBeforeTheDeadlineOfTheTest(t *testing.T) {
	for name, closing := range map[string]time.Duration{"a checker needs too long": 0, "closing the cluster takes too long too": time.Hour} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := workload.Registers
				w.Checkers = []workload.Checker{{Name: "endless", Check: func(ctx context.Context, _ []linearizability.Operation) linearizability.Finding {
					<-ctx.Done()
					return linearizability.Finding{Verdict: linearizability.Undecided, Reason: context.Cause(ctx).Error()}
				}}}
				x := Test{System: store{answer: func() linearizability.Outcome { return linearizability.OK }}, Workload: w, Cluster: newSlowCluster(0, closing),
					Schedule: crashOfN1(t), Out: t.TempDir(), Deadline: time.Now().Add(time.Minute)}
				result, err := x.Run(t.Context())
				if err != nil || time.Now().After(x.Deadline) {
					t.Errorf("Run returned %v before the deadline, with the error %v; want a positive time and no error", time.Until(x.Deadline), err)
				}
				if c := check(result, "endless"); c.Verdict != verdict.Unknown || c.Reason != errNoTimeLeft.Error() {
					t.Errorf("the checker did not finish, so want UNKNOWN with the reason %q, got %+v", errNoTimeLeft, c)
				}
				if _, err := os.Stat(filepath.Join(result.Dir, "report.html")); err != nil {
					t.Error(err)
				}
				<-time.After(closing) // synctest needs the end of Close, which continues in the background
			})
		})
	}
}

// The checkers have limits in real time, so a test in virtual time calls them after the end of its synctest bubble.
func TestARunInVirtualTimeIsJudgedOutsideOfIt(t *testing.T) {
	var recorded *Recorded
	var began time.Time
	w := workload.Registers
	w.Checkers = []workload.Checker{{Name: "clock", Check: func(context.Context, []linearizability.Operation) linearizability.Finding {
		began = time.Now()
		return linearizability.Finding{Verdict: linearizability.Pass}
	}}}
	out := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		x := Test{System: store{answer: func() linearizability.Outcome { return linearizability.OK }}, Workload: w, Cluster: newSlowCluster(0, 0), Schedule: crashOfN1(t), Out: out}
		var err error
		if recorded, err = x.Record(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
	result, err := recorded.Judge(t.Context())
	if err != nil || check(result, "clock").Verdict != verdict.Pass || began.Year() == 2000 {
		t.Errorf("the checker ran at %v, and Judge returned %+v and the error %v; want PASS in real time", began, result.Checks, err)
	}
	record, err := record.Read(result.Dir)
	if err != nil {
		t.Fatal(err)
	}
	record.Workload = w
	if again := judge.Run(t.Context(), record); !reflect.DeepEqual(again.Checks, result.Checks) || again.Reason != result.Reason {
		t.Errorf("the run directory contains the whole record, so want the same checks again:\n%+v\ngot\n%+v", result.Checks, again.Checks)
	}
}

func TestASuppliedClusterIsClosedAfterAConfigurationError(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	tooShort := crashOfN1(t)
	tooShort.End = time.Second
	for name, x := range map[string]Test{
		"an invalid schedule":             {Schedule: tooShort, Out: t.TempDir()},
		"a file instead of the directory": {Schedule: crashOfN1(t), Out: file},
	} {
		c := newSlowCluster(0, 0)
		x.System, x.Cluster = store{}, c
		if _, err := x.Run(t.Context()); err == nil || c.closed.Load() != 1 {
			t.Errorf("%s: Run returned the error %v and closed the cluster %d times; want an error and one call of Close", name, err, c.closed.Load())
		}
	}
}

// check returns the result of one check.
func check(r verdict.Result, name string) (found verdict.Check) {
	for _, c := range r.Checks {
		if c.Name == name {
			return c
		}
	}
	return found
}

type panickingCluster struct{ slowCluster }

func (panickingCluster) Close(context.Context) error { panic("a mistake in the backend") }

func TestAPanicWhileTheClusterIsClosedLosesNoReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := Test{System: store{answer: func() linearizability.Outcome { return linearizability.OK }}, Cluster: panickingCluster{newSlowCluster(0, 0)},
			Schedule: crashOfN1(t), Out: t.TempDir(), Deadline: time.Now().Add(time.Minute)}
		result, err := x.Run(t.Context())
		if err != nil {
			t.Error(err)
		}
		if c := check(result, "nothing left behind"); c.Verdict != verdict.Unknown || !strings.Contains(c.Reason, "a mistake in the backend") {
			t.Errorf("want UNKNOWN with the text of the panic, got %+v", c)
		}
	})
}
