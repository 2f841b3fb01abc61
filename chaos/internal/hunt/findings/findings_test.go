package findings

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record/logs"
	"raftlab/internal/harness/monitoring"
)

type run struct{ traits Traits }

func (r *run) Traits() Traits { return r.traits }

func under(status Status, faults ...string) *run {
	return &run{Traits{Status: status, Conditions: Conditions{Faults: faults}}}
}

const (
	hash   = string(monitoring.EqualStateHash)
	panics = verdict.PanicsCheck
	panicA = panics + ": a"
	panicB = panics + ": b"
	lost   = "linearizable: lost-write"
	stale  = "linearizable: stale-read-at-deposed-leader"
	reused = "linearizable: lost-write-at-deposed-leader"
	stales = "linearizable: stale-read"
	vague  = "linearizable: missed-write"
	exitA  = healed + ": a"
	exitB  = healed + ": b"
	missed = "streams: missed-event"
	early  = "streams: early-progress"
)

// symptoms returns a failure with these names. Clients have seen those of the checks "linearizable" and "streams".
func symptoms(names ...string) (all failure.Failure) {
	for _, name := range names {
		check, kind, _ := strings.Cut(name, ": ")
		s := failure.Symptom{Check: verdict.Check{Name: check}, Kind: kind}
		if check == "linearizable" || check == "streams" {
			s.Moment.Operations = []int64{1}
		}
		all = append(all, s)
	}
	return all
}

func names(set *Set[*run]) (all []string) {
	for _, f := range set.Findings {
		all = append(all, f.Symptom)
	}
	return all
}

func add(set *Set[*run], failed failure.Failure) {
	for _, part := range set.Split(failed) {
		set.Add(part, under(Proven, "crash"))
	}
}

func TestEachSymptomIsAFindingUnlessItIsAConsequence(t *testing.T) {
	type runs = [][]string
	for name, c := range map[string]struct {
		runs runs
		want []string
	}{
		"symptoms of one first run":        {runs{{"log order", "linearizable"}, {"log order", "linearizable"}}, []string{"log order"}},
		"a consequence without its cause":  {runs{{"log order", "linearizable"}, {"linearizable"}}, []string{"log order", "linearizable"}},
		"a new symptom beside a known one": {runs{{early}, {early, missed}}, []string{early, missed}},
		"a wait and a wrong answer":        {runs{{"availability", missed}}, []string{missed}},

		"answers of different replicas": {runs{{missed, hash}, {early, converged}, {verdict.CopiesCheck}}, []string{ReplicasDiffer}},
		"a node that is only behind":    {runs{{hash}, {converged}}, []string{ReplicasDiffer, converged}},
		"a node that is down":           {runs{{hash}, {missed, converged, finalReads}}, []string{ReplicasDiffer, missed}},
		"no client has seen it":         {runs{{hash}, {hash, "assertions: sorted"}}, []string{ReplicasDiffer, "assertions: sorted"}},

		"a lost write explains the rest":    {runs{{missed, lost, "linearizable", hash}, {lost, early}}, []string{lost}},
		"different replicas hide no loss":   {runs{{hash}, {lost, "linearizable", hash}}, []string{ReplicasDiffer, lost}},
		"frequent stale reads hide no loss": {runs{{"linearizable"}, {lost, "linearizable"}}, []string{"linearizable", lost}},

		"three bugs in one run":  {runs{{stale, reused, hash}}, []string{stales, lost, ReplicasDiffer}},
		"one class in two roles": {runs{{stale}, {"linearizable: stale-read-at-new-leader"}, {reused}, {lost}}, []string{stales, lost}},
		"a vague symptom":        {runs{{stale}, {vague}}, []string{stales}},
		"and another bug":        {runs{{stale}, {vague, "assertions: sorted"}}, []string{stales, "assertions: sorted"}},
		"two reasons to exit":    {runs{{exitA, exitB, healed, finalReads}, {exitB, healed, converged}}, []string{exitA, exitB}},

		"a panic beside damage":        {runs{{hash, panics, panicA}}, []string{ReplicasDiffer, panicA}},
		"a second panic":               {runs{{panics, panicA}, {panics, panicA, panicB}}, []string{panicA, panicB}},
		"a panic leaves its node down": {runs{{panics}, {healed, panics, finalReads}}, []string{panics}},
		"a wait beside a known panic":  {runs{{panics}, {panics, finalReads}}, []string{panics, finalReads}},
	} {
		var set Set[*run]
		for _, failed := range c.runs {
			add(&set, symptoms(failed...))
		}
		if got := names(&set); !slices.Equal(got, c.want) {
			t.Errorf("%s: the findings are %q, want %q", name, got, c.want)
		}
	}
}

func TestGracefulExitsAreOneFindingWhateverTheyLoggedLast(t *testing.T) {
	var set Set[*run]
	for _, line := range []string{"became follower", "took a snapshot"} {
		var r verdict.Result
		r.Verdict = verdict.Fail
		r.Checks = []verdict.Check{{Name: healed, Verdict: verdict.Fail}}
		r.Exits = []logs.Exit{{Node: "n1", Line: line, Graceful: true}}
		add(&set, failure.Of(r))
	}

	if got := names(&set); len(got) != 1 {
		t.Errorf("the findings are %q, want one", got)
	}
}

func TestAFindingWithoutFaultsLosesTheConsequencesThatNeedThem(t *testing.T) {
	for _, c := range []struct{ first, want []string }{
		{[]string{early, "log order"}, []string{early, "log order"}},
		{[]string{early, hash}, []string{early, ReplicasDiffer}},
	} {
		var set Set[*run]
		add(&set, symptoms(c.first...))
		f := set.Findings[0]

		set.Narrow(f, f.Example(), symptoms(early))
		add(&set, symptoms(c.first...))
		if got := names(&set); !slices.Equal(got, c.want) {
			t.Errorf("after a first run with %q, the findings are %q, want %q", c.first, got, c.want)
		}
	}
}

func TestARunIsANewVariantUnlessAnEarlierOneStandsForIt(t *testing.T) {
	with := func(r *run, change func(*Traits)) *run {
		change(&r.traits)
		return r
	}
	setting := func(t *Traits) { t.Settings = []string{"--batch=1"} }
	workload := func(t *Traits) { t.Workload = "watch" }
	excused := func(t *Traits) { t.Excused = true }
	inexact := func(t *Traits) { t.Inexact = true }

	for name, c := range map[string]struct {
		first, second *run
		want          Placement
	}{
		"more faults":             {under(Proven, "crash"), under(Proven, "crash"+OfMajority, "pause"), Covered},
		"other faults":            {under(Proven, "crash"), under(Proven, "pause"), NewVariant},
		"a further setting":       {under(Proven), with(under(Proven), setting), Covered},
		"without the setting":     {with(under(Proven), setting), under(Proven), NewVariant},
		"without the workload":    {with(under(Proven), workload), under(Proven), NewVariant},
		"virtual after real time": {with(under(Proven), inexact), under(Proven), NewVariant},

		"after a repeated wait":          {under(Repeated), under(Open), Covered},
		"after an open wait":             {under(Open), under(Open), NewVariant},
		"after a dismissed wait":         {under(Dismissed), under(Open), NewVariant},
		"excused after a persistent one": {under(Persistent), with(under(Open), excused), Covered},
		"no excuse after such a wait":    {under(Persistent), under(Open), NewVariant},
		"a wrong answer after a wait":    {under(Repeated), under(Proven), NewVariant},
	} {
		var set Set[*run]
		set.Add(Part{}, c.first)
		if _, got := set.Add(Part{}, c.second); got != c.want {
			t.Errorf("%s: the placement is %d, want %d", name, got, c.want)
		}
	}
}

func TestOnlyAConfirmedFindingLimitsItsVariants(t *testing.T) {
	for status, want := range map[Status]int{Proven: VariantsMax, Open: 2 * VariantsMax} {
		var set Set[*run]
		for i := range 2 * VariantsMax {
			set.Add(Part{}, under(status, fmt.Sprint(i)))
		}
		if got := len(set.Findings[0].Variants); got != want {
			t.Errorf("with the status %d, the finding has %d variants, want %d", status, got, want)
		}

		shrunk := under(Proven, "crash")
		shrunk.traits.Shrunk = true
		if set.Add(Part{}, shrunk); set.Findings[0].Example() != shrunk {
			t.Errorf("with the status %d, a better example was kept out", status)
		}
	}
}

func TestAShrunkVariantTakesThePlaceOfThoseWithMoreFaults(t *testing.T) {
	var set Set[*run]
	first := under(Proven, "crash", "pause")
	second := under(Proven, "hold", "pause")
	other := under(Proven, "partition")
	for _, r := range []*run{first, second, other} {
		set.Add(Part{}, r)
	}

	second.traits.Faults = []string{"pause"}
	second.traits.Shrunk = true
	merged := set.Merge()
	if !slices.Equal(merged, []Merged[*run]{{first, second}}) || !slices.Equal(set.Findings[0].Ranked(), []*run{second, other}) {
		t.Errorf("%d variants were merged, and %d are left; want 1 and 2", len(merged), len(set.Findings[0].Variants))
	}
}

func TestAVariantIsTransferredOnlyToDamageThatExplainsIt(t *testing.T) {
	const answer = "linearizable"
	for name, c := range map[string]struct{ own, again, want []string }{
		"a loss explains different replicas":  {[]string{answer, hash}, []string{lost, answer, hash}, []string{lost}},
		"also if only one run has these":      {[]string{answer, hash}, []string{lost, answer}, []string{lost}},
		"and their consequences":              {[]string{answer, hash, "availability"}, []string{lost, answer}, []string{lost}},
		"a loss explains no panic":            {[]string{panics}, []string{lost, answer, panics}, []string{panics, lost}},
		"an old read explains no loss":        {[]string{lost, answer}, []string{answer}, []string{lost, answer}},
		"an old read explains no differences": {[]string{answer, hash}, []string{answer}, []string{ReplicasDiffer, answer}},
	} {
		var set Set[*run]
		add(&set, symptoms(c.own...))
		add(&set, symptoms(c.again...))
		f := set.Findings[0]

		set.Transfer(f, f.Example(), symptoms(c.own...), symptoms(c.again...))
		if got := names(&set); !slices.Equal(got, c.want) {
			t.Errorf("%s: the findings are %q, want %q", name, got, c.want)
		}
	}
}

func TestAVagueFindingEndsWhenAPreciseOneBegins(t *testing.T) {
	var set Set[*run]
	add(&set, symptoms(vague))
	add(&set, symptoms(lost))

	merged := set.Merge()
	if len(merged) != 1 || !slices.Equal(names(&set), []string{lost}) {
		t.Errorf("got the findings %q after %d merges, want only the loss", names(&set), len(merged))
	}
}

func TestReplicasThatMayOnlyBeBehindHideNoWrongAnswer(t *testing.T) {
	var set Set[*run]
	set.Add(set.Split(symptoms(verdict.CopiesCheck))[0], under(Open, "crash"))
	add(&set, symptoms(vague))

	set.Merge()
	if want := []string{ReplicasDiffer, vague}; !slices.Equal(names(&set), want) {
		t.Errorf("got the findings %q, want %q", names(&set), want)
	}
}

func TestTheExampleIsTheMildestVariant(t *testing.T) {
	harsh, mild := under(Proven, "power-cut"), under(Proven, "partition")
	harsh.traits.Harsh = true
	harsh.traits.Shrunk = true

	f := Finding[*run]{Variants: []*run{harsh, mild}}
	if f.Example() != mild {
		t.Errorf("the example is %+v", f.Example())
	}
}

func TestDifferentReplicasCountForALossOnlyWithACommonCause(t *testing.T) {
	for cause, want := range map[string][]string{"old-term-commit": {lost}, "wrong-snapshot": {ReplicasDiffer, lost}} {
		var set Set[*run]
		add(&set, symptoms(hash))
		add(&set, symptoms(lost, hash))
		set.Find(ReplicasDiffer).Example().traits.Causes = []string{cause}
		loss := &set.Find(lost).Example().traits
		loss.Causes = []string{"old-term-commit"}
		loss.Symptoms = []string{lost, hash}

		set.Merge()
		if !slices.Equal(names(&set), want) {
			t.Errorf("%s: the findings are %q, want %q", cause, names(&set), want)
		}
	}
}

func TestFailedFinalReadsCountForAStallOfTheirRunThatHasAFinding(t *testing.T) {
	const stall = "availability: no-commit"
	var set Set[*run]
	set.Add(set.Split(symptoms(stall))[0], under(Repeated, "crash"))

	for want, failed := range map[string]failure.Failure{stall: symptoms(finalReads, stall), finalReads: symptoms(finalReads)} {
		parts := set.Split(failed)
		if len(parts) != 1 || parts[0].Symptom != want {
			t.Errorf("%q: want one part for %q, got %+v", failed.Names(), want, parts)
		}
	}
}

func TestPanicsThatNetHTTPSwallowsInOneFunctionAreOneFindingWithTheirDamage(t *testing.T) {
	after := func(kinds ...string) failure.Failure {
		all := symptoms(append([]string{lost, panics}, kinds...)...)
		for i := range kinds {
			all[2+i].Function = "raft.must"
		}
		all[0].Moment.At = 3 * time.Second
		all[1].Moment.At = 2 * time.Second
		return all
	}

	var set Set[*run]
	add(&set, after(panics+": panic serving write failed", panics+": panic serving sync failed"))
	add(&set, after(panics+": panic serving rename failed"))
	if got := names(&set); len(got) != 1 || !strings.Contains(got[0], "write failed") {
		t.Errorf("got %q", got)
	}
}

func causedBy(r *run, causes ...string) *run {
	r.traits.Causes = causes
	return r
}

func TestTwoSymptomsAreOneFindingOnlyIfTheirEvidenceLeavesTheSameCause(t *testing.T) {
	const reusedIndex, earlyRead = "reused-index", "read-before-commit"
	partitioned := func(causes ...string) *run { return causedBy(under(Proven, "partition"), causes...) }

	for name, c := range map[string]struct {
		first, second *run
		want          []string
	}{
		"the same cause":      {partitioned(reusedIndex), partitioned(reusedIndex), []string{lost}},
		"and fewer faults":    {causedBy(under(Proven, "partition", "crash"), reusedIndex), partitioned(reusedIndex), []string{stales}},
		"but other faults":    {causedBy(under(Proven, "crash"), reusedIndex), partitioned(reusedIndex), []string{lost, stales}},
		"another cause":       {partitioned(reusedIndex), partitioned(earlyRead), []string{lost, stales}},
		"no cause":            {partitioned(), partitioned(), []string{lost, stales}},
		"a cause of only one": {partitioned(reusedIndex), partitioned(), []string{lost, stales}},
		"the same candidates": {partitioned(reusedIndex, earlyRead), partitioned(reusedIndex, earlyRead), []string{lost, stales}},
	} {
		var set Set[*run]
		set.Add(Part{Symptom: lost}, c.first)
		set.Add(Part{Symptom: stales}, c.second)

		set.Merge()
		if !slices.Equal(names(&set), c.want) {
			t.Errorf("%s: the findings are %q, want %q", name, names(&set), c.want)
		}
	}
}

func TestAFindingWhoseShrinkingShowsTheCauseOfAnEarlierOneJoinsIt(t *testing.T) {
	var set Set[*run]
	first, second := causedBy(under(Proven, "partition"), "reused-index"), under(Proven, "partition")
	set.Add(Part{Symptom: lost}, first)
	set.Add(Part{Symptom: stales}, second)

	causedBy(second, "reused-index")
	if merged := set.Merge(); !slices.Equal(merged, []Merged[*run]{{second, first}}) {
		t.Errorf("the findings are %q after %d merges, want only the first", names(&set), len(merged))
	}
}

func TestTheStormsOfAFrequentBugKeepNoOtherVariantOut(t *testing.T) {
	var set Set[*run]
	set.Add(Part{}, under(Proven, "crash"))
	for range 2 * VariantsMax {
		set.Add(Part{}, &run{Traits{Status: Proven, Conditions: Conditions{Faults: []string{"chain"}}, Storm: true, Crowded: true}})
	}

	if _, placement := set.Add(Part{}, under(Proven, "pause")); placement != NewVariant || len(set.Findings[0].Variants) != VariantsMax+2 {
		t.Errorf("the placement is %d, and the finding has %d variants", placement, len(set.Findings[0].Variants))
	}
}

func TestAFullFindingTakesARunThatStandsForItsVariants(t *testing.T) {
	var set Set[*run]
	for i := range VariantsMax {
		set.Add(Part{}, under(Proven, "pause", fmt.Sprint(i)))
	}

	set.Add(Part{}, under(Proven, "pause"))
	set.Merge()
	if got := len(set.Findings[0].Variants); got != 1 {
		t.Errorf("the finding has %d variants, want one", got)
	}
}
