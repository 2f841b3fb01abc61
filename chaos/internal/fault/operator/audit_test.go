package operator

import (
	"context"
	"testing"
	"time"

	"raftlab/harness"
)

func TestOnlyAVoterThatKeepsUpMustAgreeWithItsLeader(t *testing.T) {
	for _, c := range []struct{ forgetful, behind, want string }{{}, {"n2", "", "n2"}, {"n2", "n2", ""}, {"n3", "", ""}} {
		operate(t, func(ctx context.Context, s *store, o Operator) {
			s.forgetful = c.forgetful
			s.behind = c.behind
			err := o.Send(ctx, Request{Name: harness.RemoveTask, At: "n1", Other: "n3"})
			o.AuditAgreement(ctx)

			var dissent string
			for _, v := range o.Log.Record().Views {
				dissent += v.Witness
			}
			if err != nil || dissent != c.want {
				t.Errorf("%+v: the views have the dissent of %q (%v)", c, dissent, err)
			}
		})
	}
}

func TestAnAuditGivesUpOnlyAtANodeThatTakesNoSnapshotAnyMore(t *testing.T) {
	for stuck, want := range map[string]bool{"": false, "n1": true, "n2": true, "n1 n2 n3": false} {
		operate(t, func(ctx context.Context, s *store, o Operator) {
			s.stuck = stuck
			o.AuditSnapshots(ctx, true)
			if got := o.Log.Record().HasGivenUp(); got != want {
				t.Errorf("with %q stuck, the audit has given up: %v", stuck, got)
			}
		})
	}
}

func TestANodeWhoseTransferHasFailedMustHandOverAgain(t *testing.T) {
	for refusesFor, want := range map[time.Duration]bool{10 * time.Second: false, time.Hour: true} {
		operate(t, func(ctx context.Context, s *store, o Operator) {
			err := o.Send(ctx, Request{Name: harness.TransferTask, At: "n2", Other: "n3"})
			o.AuditTransfers(ctx, func(context.Context) bool {
				if s.leader == "n2" {
					s.cautious = time.Now().Add(refusesFor)
				}
				return true
			})

			if got := o.Log.Record().HasGivenUp(); err == nil || got != want {
				t.Errorf("after refusals for %v, the audit has given up: %v (%v)", refusesFor, got, err)
			}
		})
	}
}
