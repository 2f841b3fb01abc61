package judge

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
)

// leaderlessAfter heals the fault at 20 s. The cluster has no leader and serves no write until 50 s.
func leaderlessAfter(t *testing.T, text string) *cluster {
	return healthy(t).inject(text).refuseWrites().with(func(r *record.Record) {
		r.Faults[0].To = 20 * time.Second
		r.Observed.Leaderless = []control.Interval{troubled}
		r.Observed.Elections = append(r.Observed.Elections, monitoring.Election{At: troubled.To, Node: "n1", Term: 2})
	})
}

func startingIn(start time.Duration) func(*record.Record) {
	return func(r *record.Record) { r.SlowStart = start }
}

func TestOnlyARestartGetsTheTimeOfAStart(t *testing.T) {
	slow := startingIn(25 * time.Second)
	declared := func(r *record.Record) { r.Recovery = 25 * time.Second }
	restartedEarlier := func(r *record.Record) { // n2 answers again at 6 s
		r.Faults[0].From = 2 * time.Second
		r.Faults[0].To = 5 * time.Second
		r.Observed.Leaderless = []control.Interval{troubled}
	}

	for name, c := range map[string]struct {
		run  *cluster
		want verdict.Verdict
	}{
		"a restart as slow as the first start": {leaderlessAfter(t, "crash all").with(slow), verdict.Pass},
		"a slower restart":                     {leaderlessAfter(t, "crash all").with(startingIn(15 * time.Second)), verdict.Fail},
		"the heal of a pause":                  {leaderlessAfter(t, "pause all").with(slow), verdict.Fail},
		"the same with a declared recovery":    {leaderlessAfter(t, "pause all").with(declared), verdict.Fail},
		"a restart of a minority":              {leaderlessAfter(t, "crash n3").with(slow), verdict.Fail},
		"a failover after a quick restart": {
			healthy(t).inject("crash n2").with(restartedEarlier).inject("crash n1").refuseWrites().with(startingIn(time.Minute)), verdict.Fail,
		},
		"another node hangs meanwhile": {healthy(t).inject("crash n3").deadlock("n2").with(slow), verdict.Fail},
	} {
		_, got := c.run.judged()
		if got.Verdict != c.want {
			t.Errorf("%s: want %s, got %+v", name, c.want, got)
		}
	}
}

func TestANodeInARollingRestartHasOnlyTheTimeOfAStart(t *testing.T) {
	for start, want := range map[time.Duration]verdict.Verdict{0: verdict.Fail, 20 * time.Second: verdict.Pass} {
		_, got := healthy(t).inject("rolling all").deadlock("n2").with(startingIn(start)).judged()
		if got.Verdict != want {
			t.Errorf("after a first start of %v: want %s, got %+v", start, want, got)
		}
	}
}

func TestASlowFirstElectionLetsNoSlowFailoverPass(t *testing.T) {
	for isUnmeasured, want := range map[bool]verdict.Verdict{true: verdict.Unknown, false: verdict.Fail} {
		r, got := leaderlessAfter(t, "crash n1").with(func(r *record.Record) {
			r.FirstElection = 15 * time.Second
			r.Unmeasured = isUnmeasured
		}).judged()

		asks := strings.Contains(got.Reason, "x-raftlab: election: ") && len(r.Undeclared) == 1
		if got.Verdict != want || asks != isUnmeasured {
			t.Errorf("with Unmeasured %t: want %s, got %+v", isUnmeasured, want, got)
		}
	}
}

func TestAFirstFailoverBeyondTheDefaultBoundPassesOnlyIfItIsDeclared(t *testing.T) {
	for name, c := range map[string]struct {
		took     time.Duration
		declared bool
		set      record.Bounds
		want     verdict.Verdict
	}{
		"within the default":   {took: 10 * time.Second, want: verdict.Pass},
		"beyond the default":   {took: 25 * time.Second, want: verdict.Unknown},
		"a declared election":  {took: 25 * time.Second, declared: true, want: verdict.Pass},
		"ten times as slow":    {took: 250 * time.Second, declared: true, want: verdict.Pass},
		"the user's own bound": {took: 25 * time.Second, set: record.Bounds{Leader: time.Minute}, want: verdict.Pass},
	} {
		r, got := healthy(t).inject("crash n3").with(func(r *record.Record) {
			r.Election = c.took
			r.HasFailover = c.declared
			r.Bounds = c.set.Or(3, harness.Pace{Election: c.took})
		}).judged()

		asks := strings.HasSuffix(got.Reason, "x-raftlab: election: 25s") && len(r.Undeclared) == 1
		if got.Verdict != c.want || asks != (c.want == verdict.Unknown) {
			t.Errorf("%s: want %s, got %+v", name, c.want, got)
		}
	}
}

// withNewcomer lets a fault add s1 at 10 s. The function `status` returns its answer, given that of n2.
func withNewcomer(t *testing.T, text string, status func(at time.Duration, own harness.Status) *harness.Status) *cluster {
	c := healthy(t).inject(text)
	c.Observed.Applied = 100
	c.Faults[0].Joined = map[string]time.Duration{"s1": troubled.From}
	for _, s := range c.Samples["n2"][10:50] {
		c.Samples["s1"] = append(c.Samples["s1"], monitoring.Sample{At: s.At, Node: "s1", Status: status(s.At, *s.Status)})
	}
	return c
}

func TestANewNodeMustAdvanceLikeAnyOtherMember(t *testing.T) {
	works := func(_ time.Duration, s harness.Status) *harness.Status { return &s }
	appliesNothing := func(time.Duration, harness.Status) *harness.Status { return &harness.Status{Role: "follower", Term: 1} }
	answersLate := func(at time.Duration, s harness.Status) *harness.Status {
		if at < 45*time.Second {
			return nil
		}
		return &s
	}

	for _, text := range []string{"add all", "replace n3"} {
		for want, status := range map[verdict.Verdict]func(time.Duration, harness.Status) *harness.Status{verdict.Pass: works, verdict.Fail: appliesNothing, verdict.Unknown: answersLate} {
			_, got := withNewcomer(t, text, status).judged()
			if got.Verdict != want {
				t.Errorf("%s: want %s, got %+v", text, want, got)
			}
		}
	}
}

func TestANewNodeIsCoveredOnlyIfFollowersReportAnIndex(t *testing.T) {
	for name, c := range map[string]struct {
		follower harness.Status
		joins    bool
		want     verdict.Verdict
	}{
		"an applied index": {harness.Status{Role: "follower", Applied: 9}, true, verdict.Pass},
		"a commit index":   {harness.Status{Role: "follower", Commit: 9}, true, verdict.Pass},
		"no index":         {harness.Status{Role: "follower"}, true, verdict.Unknown},
		"no new node":      {harness.Status{Role: "follower"}, false, verdict.Pass},
	} {
		run := withNewcomer(t, "add all", func(time.Duration, harness.Status) *harness.Status { return &c.follower })
		for _, s := range slices.Concat(run.Samples["n2"], run.Samples["n3"]) {
			*s.Status = c.follower
		}
		if !c.joins {
			run.Faults[0].Joined = nil
		}

		r, _ := run.judged()
		if got := verdictOf(r, checklist.Coverage); got.Verdict != c.want {
			t.Errorf("%s: want %s, got %+v", name, c.want, got)
		}
	}
}

func TestTheWaitForAChangeOfMembersHidesNoStall(t *testing.T) {
	_, got := healthy(t).inject("crash n2").inject("add all").refuseWrites().with(func(r *record.Record) {
		r.Faults[0] = fault.Record{Number: 1, Fault: r.Faults[0].Fault, From: 8 * time.Second, To: 9 * time.Second, Unsettled: true}
		r.Faults[1].InForce = troubled.To
	}).judged()

	if got.Verdict != verdict.Fail {
		t.Errorf("got %+v", got)
	}
}
