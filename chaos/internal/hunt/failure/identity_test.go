package failure

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/record/logs"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
)

func stall(kind liveness.Symptom, from, to time.Duration, state string, errors ...string) liveness.Stall {
	s := liveness.Stall{Check: "availability", Symptom: kind, State: state, Errors: errors}
	s.Interval = control.Interval{From: from * time.Second, To: to * time.Second}
	if len(errors) > 0 {
		s.Error = errors[0]
	}
	return s
}

func stalled(stalls ...liveness.Stall) Failure {
	r := failing("availability")
	r.Stalls = stalls
	return Of(r)
}

func TestStallsAreTheSameByTheirStateWhateverTheNodesHaveLogged(t *testing.T) {
	const follower, leader = liveness.StuckFollower, liveness.NoCommit
	for name, c := range map[string]struct {
		first, second liveness.Stall
		want          Likeness
	}{
		"one error in two kinds": {stall(follower, 1, 20, "follower", "a"), stall(leader, 1, 20, "leader", "b", "a"), Different},
		"two errors":             {stall(follower, 1, 20, "follower", "a"), stall(follower, 1, 20, "follower", "b"), Same},
		"an error, and none":     {stall(follower, 1, 20, "follower", "a"), stall(follower, 1, 20, "follower"), Same},
		"none, and an error":     {stall(follower, 1, 20, "follower"), stall(follower, 1, 20, "follower", "a"), Same},
		"one state":              {stall(follower, 1, 20, "follower"), stall(follower, 5, 40, "follower"), Same},
		"two states":             {stall(follower, 1, 20, "follower"), stall(follower, 1, 20, "candidate"), Different},
		"an earlier release":     {stall(follower, 1, 20, ""), stall(follower, 1, 20, "follower", "a"), Same},
	} {
		if got := Compare(stalled(c.first)[0].Identity(), stalled(c.second)[0]); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestAnAssertionIsTheSameWhetherOrNotItsNodeHasEnded(t *testing.T) {
	ended, logged := failing(verdict.HealedCheck), failing(verdict.PanicsCheck)
	ended.Exits = []logs.Exit{{Node: "n1", Line: "server: node.c:88: step: Assertion `refs == 0' failed."}}
	logged.Bugs = []verdict.Bug{{Kind: "Assertion refs failed"}, {Kind: "Assertion timer failed"}}

	want := []string{verdict.PanicsCheck + ": Assertion refs failed"}
	if got := Of(logged).Like(Of(ended)[0].Identity()).Names(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAnAcceptedExitExplainsOnlyTheWaitsThatFollowIt(t *testing.T) {
	const stuck = "availability: stuck-follower"
	for name, c := range map[string]struct {
		stall liveness.Stall
		left  []string
	}{
		"a later stall":       {stall(liveness.StuckFollower, 31, 50, "follower"), nil},
		"an earlier stall":    {stall(liveness.StuckFollower, 5, 20, "follower"), []string{stuck}},
		"one that has begun":  {stall(liveness.StuckFollower, 5, 90, "follower"), []string{stuck}},
		"one with its reason": {stall(liveness.StuckFollower, 31, 50, "follower", "a"), []string{stuck}},
	} {
		r := failing(verdict.HealedCheck, "availability", "converged", "final reads")
		r.Exits = []logs.Exit{{Node: "n1", Line: "the log is torn", At: 30 * time.Second}}
		r.Stalls = []liveness.Stall{c.stall}

		all := Of(r)
		accepted := all.Accepted(AnyOf([]string{verdict.HealedCheck + ": the log is torn"}))
		if left := all.Without(accepted.Names()).Names(); !slices.Equal(left, c.left) {
			t.Errorf("%s: %q are left, want %q", name, left, c.left)
		}
		if primary := all.Primary(); len(primary) != 1+len(c.left) {
			t.Errorf("%s: a team must accept %q", name, primary.Names())
		}
	}
}

func TestAnAcceptedStallThatHasEndedExplainsNoLaterOne(t *testing.T) {
	for from, want := range map[time.Duration]int{15: 2, 60: 1} {
		all := stalled(stall(liveness.StuckFollower, 1, 20, "follower", "a"), stall(liveness.NoCommit, from, 90, "leader"))
		if got := all.Accepted(AnyOf([]string{all[0].Identity()})); len(got) != want {
			t.Errorf("with a second stall from %d s on, %q are accepted", from, got.Names())
		}
	}
}

func TestAnAcceptedLossExplainsDifferentReplicasButNoStaleRead(t *testing.T) {
	r := failing("linearizable", string(monitoring.EqualStateHash), "converged")
	r.Moments = []verdict.Moment{{Check: "linearizable", Kind: "lost-write"}, {Check: "linearizable", Kind: "stale-read-at-deposed-leader"}}

	all := Of(r)
	left := all.Without(all.Accepted(AnyOf([]string{"linearizable: lost-write"})).Names()).Names()
	if !slices.Equal(left, []string{"linearizable: stale-read-at-deposed-leader"}) {
		t.Errorf("%q are left", left)
	}
}

func TestARecoveredPanicExplainsOnlyAStallThatBeginsSoon(t *testing.T) {
	for from, want := range map[time.Duration]int{1: 2, 33: 1, 60: 2} {
		r := failing(verdict.PanicsCheck, "availability")
		r.Bugs = []verdict.Bug{{Kind: "panic serving boom"}}
		r.Moments = []verdict.Moment{{Check: verdict.PanicsCheck, At: 30 * time.Second}}
		r.Stalls = []liveness.Stall{stall(liveness.NoCommit, from, from+20, "leader")}

		if got := Of(r).Primary(); len(got) != want {
			t.Errorf("with a stall from %d s on, a team must accept %q", from, got.Names())
		}
	}
}

func TestAnExitWithoutAWordExplainsNoEarlierStall(t *testing.T) {
	r := failing(verdict.HealedCheck, "availability")
	r.Exits = []logs.Exit{{Node: "n1", Code: 139, At: 30 * time.Second}}
	r.Stalls = []liveness.Stall{stall(liveness.StuckFollower, 5, 20, "follower")}

	accepted := Of(r).Accepted(AnyOf([]string{verdict.HealedCheck + ": exit code 139"})).Names()
	if !slices.Equal(accepted, []string{verdict.HealedCheck}) {
		t.Errorf("%q are accepted, want only the exit", accepted)
	}
}

// twoCodes returns a run in which two nodes end after the same routine line, or after none.
func twoCodes(line string) Failure {
	r := failing(verdict.HealedCheck)
	r.Exits = []logs.Exit{{Node: "n1", Line: line, Routine: true, Code: 1}, {Node: "n2", Line: line, Routine: true, Code: 139}}
	return Of(r)
}

func TestAnAcceptedExitCodeHidesNoOtherOne(t *testing.T) {
	for _, line := range []string{"", "became a follower"} {
		all := twoCodes(line)
		left := all.Without(all.Accepted(AnyOf([]string{verdict.HealedCheck + ": exit code 1"})).Names())
		if len(left) == 0 || left[0].Identity() != verdict.HealedCheck+": exit code 139" {
			t.Errorf("after the line %q, %q are left", line, left.Names())
		}
	}
}

func TestTheFormerNameOfAnExitAcceptsEachCode(t *testing.T) {
	for line, name := range map[string]string{"": verdict.HealedCheck, "became a follower": verdict.HealedCheck + ": became a follower"} {
		all := twoCodes(line)
		if accepted := all.Accepted(AnyOf([]string{name})); len(accepted) < len(all) {
			t.Errorf("%q accepts only %q of %q", name, accepted.Names(), all.Names())
		}
	}
}

func TestAMessageOfTheLanguageIsKnownByItsFunction(t *testing.T) {
	panicked, ended := failing(verdict.PanicsCheck), failing(verdict.HealedCheck)
	panicked.Bugs = []verdict.Bug{{Kind: "panic runtime error invalid memory address or nil", Function: "apply"}}
	ended.Exits = []logs.Exit{{Node: "n1", Line: "IndexError: list index out of range", Function: "apply"}}

	for _, symptom := range []Symptom{Of(panicked)[1], Of(ended)[0]} {
		former, _ := strings.CutSuffix(symptom.Identity(), " (in apply)")
		for identity, want := range map[string]Likeness{former: Same, former + " (in apply)": Same, former + " (in vote)": Different} {
			if got := Compare(identity, symptom); got != want {
				t.Errorf("%q and %q: got %d, want %d", identity, symptom.Identity(), got, want)
			}
		}
		if !Parse(former).IsClass() || Parse(symptom.Identity()).IsClass() {
			t.Errorf("only %q should be a class, and not %q", former, symptom.Identity())
		}
	}
}

func TestAStoredNameKeepsItsTextAndGivesItsParts(t *testing.T) {
	for text, want := range map[string]Name{
		"converged": {Check: "converged"},
		"no panic in any log: panic nil (in main.apply)": {Check: "no panic in any log", Kind: "panic nil", Function: "main.apply"},
		"availability: no-leader (no status)":            {Check: "availability", Kind: "no-leader", State: "no status"},
		"availability: no-commit: log not found":         {Check: "availability", Kind: "no-commit", Error: "log not found"},
		"availability: no-leader (candidate":             {Check: "availability: no-leader (candidate"},
	} {
		if got := Parse(text); got != want || got.String() != text {
			t.Errorf("%q: got %#v", text, got)
		}
	}
}

func TestARecoveredPanicExplainsALateStallOnlyInADirectedOutageThatBeganWithIt(t *testing.T) {
	for _, c := range []struct {
		kind      fault.Kind
		lastWrite time.Duration
		follows   bool
	}{{fault.Chain, 5 * time.Second, true}, {fault.Chain, 30 * time.Second, false}, {fault.Partition, 5 * time.Second, false}} {
		r := failing(verdict.PanicsCheck, "availability")
		r.Checks[1].Class = verdict.Waiting
		r.Bugs = []verdict.Bug{{Kind: "panic serving boom"}}
		r.Moments = []verdict.Moment{{Check: verdict.PanicsCheck, At: 6 * time.Second}}
		r.Stalls = []liveness.Stall{{Check: "availability", Symptom: liveness.NoCommit, Interval: control.Interval{From: 36 * time.Second, To: time.Minute}}}
		r.Served = record.Served{GapFrom: c.lastWrite, LongestGap: time.Minute}
		r.Faults = []fault.Record{{Fault: fault.Fault{Kind: c.kind}}}
		r.Faults[0].From, r.Faults[0].To = 4*time.Second, time.Minute

		symptoms := Of(r)
		if _, follows := symptoms.CauseOf(symptoms[len(symptoms)-1]); follows != c.follows {
			t.Errorf("under %s, after the last write at %v, the stall follows from the panic: %t", c.kind, c.lastWrite, follows)
		}
	}
}

func TestAStoredWrongReplyOfATreeAcceptsTheAnomaliesThatNowHaveNames(t *testing.T) {
	for kind, want := range map[string]Likeness{"applied-twice": Same, "lost-write": Same, "wrong-reply": Same, "stale-read": Different} {
		s := Symptom{Check: verdict.Check{Name: "each reply fits its log index"}, Kind: kind}
		if got := Compare("each reply fits its log index: wrong-reply", s); got != want {
			t.Errorf("%s: got %d, want %d", kind, got, want)
		}
	}
}
