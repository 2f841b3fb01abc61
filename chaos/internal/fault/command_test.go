package fault

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/harness"
)

// commanded is a cluster and its system. The function `run` executes its commands.
type commanded struct {
	harness.Cluster
	harness.System
	run func(ctx context.Context, node string) error
}

func (commanded) Name() string          { return "store" }
func (commanded) Backend() string       { return "test" }
func (commanded) Nodes() []harness.Node { return []harness.Node{{Name: "n1"}} }
func (commanded) Commands() []string    { return []string{"compact", "defragment"} }

func (commanded) Probe(context.Context, string) (harness.Probe, error) { return running, nil }

func (c commanded) RunCommand(ctx context.Context, _ harness.Cluster, node, _ string) error {
	return c.run(ctx, node)
}

func TestACommandIsProvenByOneSuccess(t *testing.T) {
	refused := errors.New("connection refused")
	for name, c := range map[string]struct {
		run     func(ctx context.Context, since time.Duration) error
		outcome Outcome
		says    string
		lasts   time.Duration // at most
	}{
		"it works": {func(context.Context, time.Duration) error { return nil }, Verified, "compact succeeded", time.Second},
		"the node is down for longer than the fault": {func(_ context.Context, since time.Duration) error {
			return map[bool]error{true: refused}[since < 5*time.Second]
		}, Verified, "connection refused", 6 * time.Second},
		"the node is paused after a success": {func(ctx context.Context, since time.Duration) error {
			if since > 0 {
				<-ctx.Done()
			}
			return ctx.Err()
		}, Verified, "compact succeeded 1 time (sent to n1)", time.Second + commandGrace},
		"it never works": {func(context.Context, time.Duration) error { return refused }, Indeterminate, "connection refused", commandPatience + time.Second},
		"it cannot work": {func(context.Context, time.Duration) error { return fmt.Errorf("no shell: %w", harness.ErrUnsupported) }, Indeterminate, "no shell", time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				system := commanded{run: func(ctx context.Context, _ string) error { return c.run(ctx, time.Since(began)) }}
				f := Fault{Kind: Command, Target: "n1", Params: map[string]string{"name": "compact"}}
				i := &Injection{Record: Record{Fault: f, Nodes: []string{"n1"}}, Cluster: system, System: system}
				if err := errors.Join(i.Prepare(t.Context()), i.Inject(t.Context()), i.Hold(t.Context(), time.Second), i.Heal(t.Context())); err != nil {
					t.Fatal(err)
				}
				if e := i.Verify(); e.Outcome != c.outcome || !strings.Contains(e.Says, c.says) || time.Since(began) > c.lasts {
					t.Errorf("got %+v after %v, want %s with %q within %v", e, time.Since(began), c.outcome, c.says, c.lasts)
				}
			})
		})
	}
}

func TestAMisspeltCommandIsRefusedBeforeTheStart(t *testing.T) {
	_, err := usesCommand(Fault{Kind: Command, Params: map[string]string{"name": "compcat"}}, commanded{})
	if !errors.Is(err, harness.ErrUnsupported) || !strings.Contains(err.Error(), "compact") {
		t.Errorf("got %v, want a refusal that suggests compact", err)
	}
}

func TestOnlyADisturbedCommandIsMadeUpForByAnotherSuccess(t *testing.T) {
	record := func(kind Kind, name string, from time.Duration, o Outcome) Record {
		return Record{Fault: Fault{Kind: kind, Params: map[string]string{"name": name}}, From: from, To: from + 2, Evidence: Evidence{Outcome: o}}
	}
	failed, crash := record(Command, "compact", 10, Indeterminate), record(Crash, "", 9, Verified)
	for name, c := range map[string]struct {
		others []Record
		want   bool
	}{
		"a crash and a success":       {[]Record{crash, record(Command, "compact", 0, Verified)}, true},
		"no other fault":              {[]Record{record(Command, "compact", 0, Verified)}, false},
		"another command's success":   {[]Record{crash, record(Command, "defragment", 0, Verified)}, false},
		"the command never succeeded": {[]Record{crash}, false},
	} {
		if got := failed.MadeUpFor(append(c.others, failed)); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestEachExecutionOfACommandIsRecordedOnTheClockOfTheRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answers := []error{nil, errors.New("busy")}
		system := commanded{run: func(context.Context, string) (err error) {
			<-time.After(time.Second)
			err, answers = answers[0], answers[1:]
			return err
		}}
		f := Fault{Kind: Command, Target: "n1", Params: map[string]string{"pause": "1s"}}
		i := &Injection{Record: Record{Fault: f, Nodes: []string{"n1"}, From: time.Minute}, Cluster: system, System: system}
		err := errors.Join(i.Prepare(t.Context()), i.Inject(t.Context()), i.Hold(t.Context(), 2500*time.Millisecond), i.Heal(t.Context()))
		i.Verify()
		const want = "[{compact n1 1m0s 1m1s } {defragment n1 1m2s 1m3s busy}]"
		if got := fmt.Sprint(i.Executions); err != nil || got != want {
			t.Errorf("got %s, want %s (error %v)", got, want, err)
		}
	})
}

// snapshotting has the command snapshot, and a status.
type snapshotting struct {
	commanded
	index *uint64
}

func (snapshotting) Commands() []string { return []string{"snapshot"} }

func (snapshotting) Endpoint(_ context.Context, node string) (string, error) { return node, nil }

func (s snapshotting) Inspect(context.Context, string) (harness.Status, error) {
	return harness.Status{Role: "leader", Applied: 99, Snapshot: *s.index}, nil
}

func TestASnapshotThatTheStatusDeniesIsNoEvidence(t *testing.T) {
	for name, c := range map[string]struct {
		index, step uint64
		want        Outcome
	}{
		"it is skipped":            {5, 0, Unmet},
		"it is taken":              {5, 1, Verified},
		"none is due":              {99, 0, Verified},
		"the status does not tell": {0, 0, Verified},
	} {
		synctest.Test(t, func(t *testing.T) {
			system := snapshotting{index: &c.index}
			system.run = func(context.Context, string) error {
				c.index += c.step
				return nil
			}
			record := Record{Fault: Fault{Kind: Command, Target: "n1"}, Nodes: []string{"n1"}}
			i := &Injection{Record: record, Cluster: system, System: system, Commands: operator.NewLog(time.Now())}

			err := errors.Join(i.Prepare(t.Context()), i.Inject(t.Context()), i.Hold(t.Context(), 2*time.Second), i.Heal(t.Context()))
			if got := i.Verify(); err != nil || got.Outcome != c.want {
				t.Errorf("%s: got %+v, want %s (error %v)", name, got, c.want, err)
			}
		})
	}
}
