package judge

import (
	"cmp"
	"slices"
	"testing"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/wire/steps"
)

func TestDroppedRequestsFailOnlyAPromisedReplicaBehindAnotherService(t *testing.T) {
	dropped := func(caller string) []steps.Stop {
		return slices.Repeat([]steps.Stop{{Caller: caller, Dropped: "502"}}, steps.StopsMax)
	}

	for about, c := range map[string]struct {
		steps.SecondCopy
		want       verdict.Verdict
		suspicions int
	}{
		"behind a proxy":      {steps.SecondCopy{Stops: dropped("proxy"), Drops: true}, verdict.Fail, 0},
		"only once":           {steps.SecondCopy{Stops: append(dropped("proxy")[:1], steps.Stop{Caller: "proxy"})}, verdict.Pass, 0},
		"also without a stop": {steps.SecondCopy{Stops: dropped("proxy")}, verdict.Nothing, 0},
		"without a proxy":     {steps.SecondCopy{Stops: dropped(steps.Load), Drops: true}, verdict.Nothing, 1},
		"not promised":        {steps.SecondCopy{Stops: dropped("proxy"), Drops: true, Unpromised: true}, verdict.Nothing, 1},
	} {
		c.Service = "api"
		a := &application.Record{Containers: []application.Container{{Service: "api"}}, SecondCopies: []steps.SecondCopy{c.SecondCopy}}
		a.SuspectSecondCopies()

		got := cmp.Or(checkOf(record.Record{Application: a}, application.StopCheck("api")).Verdict, verdict.Nothing)
		if got != c.want || len(a.Suspicions) != c.suspicions || (len(a.FailedChecks()) > 0) != (got == verdict.Fail) {
			t.Errorf("%s: the verdict is %s, with the failures %q and the suspicions %v", about, got, a.FailedChecks(), a.Suspicions)
		}
	}
}
