package operator

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness"
)

// store has three nodes. Its leader does not remove itself.
type store struct {
	harness.Cluster
	harness.System
	leader, removed string
	term, snapshot  uint64

	ignores   harness.Task // is acknowledged without an effect
	cautious  time.Time    // the end of its refusals
	promotes  time.Time    // from then on, all nodes vote
	forgetful string       // this node knows no removal
	behind    string
	role      string // of the followers, if it is not the usual one
	stuck     string // these nodes refuse snapshots
}

func (*store) Nodes() []harness.Node                                   { return []harness.Node{{Name: "n1"}, {Name: "n2"}, {Name: "n3"}} }
func (*store) Endpoint(_ context.Context, node string) (string, error) { return node, nil }
func (*store) Probe(context.Context, string) (harness.Probe, error)    { return harness.Probe{}, nil }
func (*store) Performs(harness.Task) bool                              { return true }

func (s *store) Inspect(_ context.Context, node string) (harness.Status, error) {
	status := harness.Status{Role: cmp.Or(s.role, "follower"), Term: s.term, Applied: 9, Snapshot: s.snapshot}
	switch node {
	case s.leader:
		status.Role = "leader"
	case s.behind:
		status.Applied--
	}
	return status, nil
}

func (s *store) Snapshot(_ context.Context, node string) error {
	if strings.Contains(s.stuck, node) {
		return errors.New("in progress")
	}
	if s.ignores != Snapshot {
		s.snapshot++
	}
	return nil
}

func (s *store) Perform(_ context.Context, _ harness.Cluster, task harness.Task, at, other string) error {
	switch {
	case task == harness.MemberTask && !s.promotes.IsZero() && time.Now().After(s.promotes):
	case task == harness.MemberTask && other == s.removed && at != s.forgetful:
		return errors.New("no voter")
	case task == harness.MemberTask, task == s.ignores:
	case at != s.leader, other == s.leader, time.Now().Before(s.cautious):
		return errors.New("refused")
	case task == harness.TransferTask:
		s.leader = other
		s.term++
	case task == harness.RemoveTask:
		s.removed = other
	}
	return nil
}

func operate(t *testing.T, test func(context.Context, *store, Operator)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()

		s := &store{leader: "n1", term: 1}
		o := Operator{Cluster: s, System: s, Log: NewLog(time.Now().Add(-time.Second)), TryMax: time.Second}
		o.Patience = func() time.Duration { return time.Minute }
		test(ctx, s, o)
	})
}

func TestTheLeadershipMovesBeforeALeaderThatRefusesIsRemoved(t *testing.T) {
	for _, witnesses := range [][]string{nil, {"n2", "n3"}} {
		operate(t, func(ctx context.Context, s *store, o Operator) {
			err := o.Complete(ctx, &Change{Task: harness.RemoveTask, Node: "n1"}, witnesses)
			if err != nil || s.removed != "n1" {
				t.Errorf("with the witnesses %v, %q was removed: %v", witnesses, s.removed, err)
			}
		})
	}
}

func TestTheOperatorWaitsForACautiousStore(t *testing.T) {
	for _, task := range []harness.Task{harness.RemoveTask, harness.LearnerTask, harness.TransferTask} {
		operate(t, func(ctx context.Context, s *store, o Operator) {
			s.cautious = time.Now().Add(10 * time.Second)
			if err := o.Insist(ctx, Request{Name: task, At: "n1", Other: "n2"}); err != nil {
				t.Errorf("%s: %v", task, err)
			}
		})
	}
}

func TestACommandThatLosesItsEffectIsRepeatedUntilTheJudgeCanDecide(t *testing.T) {
	for _, requests := range [][2]Request{
		{{Name: harness.TransferTask, At: "n1", Other: "n2", Routine: true}, {Name: harness.TransferTask, At: "n2", Other: "n3", Routine: true}},
		{{Name: Snapshot, At: "n1", Routine: true}, {Name: Snapshot, At: "n1", Routine: true}},
	} {
		operate(t, func(ctx context.Context, s *store, o Operator) {
			began := time.Now()
			first := o.Insist(ctx, requests[0])
			s.ignores = requests[0].Name
			second := o.Insist(ctx, requests[1])

			if first != nil || !errors.Is(second, ErrNoEffect) || time.Since(began) < o.Patience() {
				t.Errorf("%s: got %v, and then %v after %v", s.ignores, first, second, time.Since(began))
			}
		})
	}
}

func TestAnAuditRecordsADissentingFollowerUnlessItIsBehind(t *testing.T) {
	for behind, want := range map[string]string{"": "n2", "n2": ""} {
		operate(t, func(ctx context.Context, s *store, o Operator) {
			s.forgetful = "n2"
			s.behind = behind
			err := o.Send(ctx, Request{Name: harness.RemoveTask, At: "n1", Other: "n3"})
			o.Audit(ctx, "n3")

			var dissent string
			for _, v := range o.Log.Record().Views {
				if v.Votes {
					dissent += v.Witness
				}
			}
			if err != nil || dissent != want {
				t.Errorf("the views have the dissent of %q, want %q (%v)", dissent, want, err)
			}
		})
	}
}
