package run

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/linearizability"
)

const triedKey = control.TrialKeyPrefix + "1"

// tried is an adapter whose trial writes one key, and that has a question at the end.
type tried struct {
	store
	isProven bool
}

func (s *tried) Prove(_ context.Context, _ harness.Cluster, _ time.Duration, history control.Recording) bool {
	if !s.isProven {
		put := linearizability.Operation{Kind: linearizability.Put, Key: triedKey, Value: "1"}
		history("n1", put, func() linearizability.Result { return linearizability.Result{Outcome: linearizability.OK} })
	}
	s.isProven = true
	return true
}

func (*tried) Err() error { return control.Question{Why: "status 200 maybe"} }

func TestTheKeyOfATrialIsReadAtTheEndAndAQuestionHidesNoViolation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		forgetful := &tried{store: store{answer: func() linearizability.Outcome { return linearizability.OK }}}
		result, err := Test{System: forgetful, Cluster: newSlowCluster(0, 0), Schedule: crashOfN1(t), Out: t.TempDir()}.Run(t.Context())

		isLost := slices.ContainsFunc(result.Linearizable.Failing(), func(k linearizability.KeyReport) bool { return k.Key == triedKey })
		if err != nil || result.ExitCode != 1 || !isLost || len(result.Undeclared) == 0 {
			t.Errorf("got the exit code %d, the error %v, and the questions %+v: %s", result.ExitCode, err, result.Undeclared, result.Reason)
		}
	})
}

func TestALostWriteOfATrialFailsARunWithPaddedValues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		forgetful := &tried{store: store{answer: func() linearizability.Outcome { return linearizability.OK }}}
		test := Test{System: forgetful, Cluster: newSlowCluster(0, 0), Schedule: crashOfN1(t), ValueSize: 600, Out: t.TempDir()}
		result, err := test.Run(t.Context())

		isLost := slices.ContainsFunc(result.Linearizable.Failing(), func(k linearizability.KeyReport) bool { return k.Key == triedKey })
		if err != nil || !isLost {
			t.Errorf("got the error %v, and %s: %s", err, result.Verdict, result.Reason)
		}
	})
}
