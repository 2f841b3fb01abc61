package operator

import (
	"context"
	"slices"
	"testing"
	"time"

	"raftlab/harness"
)

func TestWithoutALeaderNoOldConfigurationConfirmsAChange(t *testing.T) {
	operate(t, func(ctx context.Context, s *store, o Operator) {
		s.leader = ""
		s.removed = "n2"
		s.forgetful = "n1"

		change := Change{Task: harness.AddTask, Node: "n2"}
		err := o.Complete(ctx, &change, nil)
		if err == nil {
			t.Errorf("%s has confirmed the change after %d tries", change.Witness, change.Tries)
		}
	})
}

func TestAnAddedNodeMayGetItsVoteLateButNotBeyondTheBound(t *testing.T) {
	for after, want := range map[time.Duration]bool{50 * time.Second: false, 70 * time.Second: true} {
		operate(t, func(ctx context.Context, s *store, o Operator) {
			s.removed = "n3"
			s.promotes = time.Now().Add(after)
			err := o.Send(ctx, Request{Name: harness.AddTask, At: "n1", Other: "n3"})
			o.Audit(ctx, "n3")

			isLost := slices.ContainsFunc(o.Log.Record().Views, func(v View) bool { return !v.Votes })
			if err != nil || isLost != want {
				t.Errorf("a promotion after %v counts as lost: %v (%v)", after, isLost, err)
			}
		})
	}
}

func TestTheOperatorRepeatsAddUntilALatePromotion(t *testing.T) {
	operate(t, func(ctx context.Context, s *store, o Operator) {
		s.removed = "n3"
		s.cautious = time.Now().Add(2 * CautionMax)

		err := o.Insist(ctx, Request{Name: harness.AddTask, At: "n1", Other: "n3"})
		if err != nil {
			t.Error(err)
		}
	})
}

func TestANodeHasStoppedWhateverItCallsThatState(t *testing.T) {
	for role, want := range map[string]bool{"unavailable": true, "7": true, "follower": false, "precandidate": false, "failover-peer": false} {
		operate(t, func(ctx context.Context, s *store, o Operator) {
			o.Log.Roster().NoteWorkingRole("failover-peer")
			s.role = role

			stopped, known := o.HasStopped(ctx, "n2")
			if stopped != want || !known {
				t.Errorf("the role %s: got stopped %v, known %v", role, stopped, known)
			}
		})
	}
}
