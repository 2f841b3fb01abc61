package judge

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/duty"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// cluster is the record of 100 s in which n1 leads three nodes. Each node gets a put, a get and a request for its status every second. The
// store promises only what each Raft must do.
type cluster struct {
	record.Record
	t *testing.T
}

// troubled is the time in which the methods of cluster plant faults and stalls.
var troubled = control.Interval{From: 10 * time.Second, To: 50 * time.Second}

func isTroubled(at time.Duration) bool { return troubled.From <= at && at < troubled.To }

func healthy(t *testing.T) *cluster {
	c := &cluster{t: t}
	c.Nodes = five[:3]
	c.TryAll = []int{1}
	c.Bounds = record.Bounds{}.Or(3, harness.Pace{})
	c.Tolerated = humanize.Strings(liveness.Promises)
	c.Observed = monitoring.Observed{Commit: 100, Elections: []monitoring.Election{{Node: "n1", Term: 1}}}
	c.Samples = map[string][]monitoring.Sample{}

	for second := range 100 {
		for i, node := range c.Nodes {
			at := time.Duration(second)*time.Second + time.Duration(i+1)*10*time.Millisecond
			status := harness.Status{Role: "follower", Term: 1, Applied: uint64(second + 1)}
			if node == "n1" {
				status.Role = "leader"
			}
			c.Samples[node] = append(c.Samples[node], monitoring.Sample{At: at, Node: node, Status: &status})

			for _, kind := range []linearizability.Kind{linearizability.Put, linearizability.Get} {
				op := operation{Client: 1, Node: node, Kind: kind, Call: at, Return: at + time.Millisecond}
				op.Outcome = linearizability.OK
				c.History.Operations = append(c.History.Operations, op)
			}
		}
	}
	return c
}

// inject adds a fault whose second word is its node.
func (c *cluster) inject(text string, learners ...string) *cluster {
	f, err := fault.ParseFault(text)
	if err != nil {
		c.t.Fatal(err)
	}

	r := fault.Record{Number: len(c.Faults) + 1, Fault: f, Nodes: f.Target.Names(), Learners: learners, Leader: "n1", Term: 1}
	if f.Target == fault.All {
		r.Nodes = c.Nodes
	}
	r.From = troubled.From
	r.To = troubled.To
	r.Evidence.Outcome = fault.Verified
	r.SetEffects(c.Nodes, fault.Effect{})
	c.Faults = append(c.Faults, r)
	return c
}

// chain adds a chain whose spans share its time.
func (c *cluster) chain(spans ...chain.Span) *cluster {
	for i := range spans {
		each := (troubled.To - troubled.From) / time.Duration(len(spans))
		spans[i].From = troubled.From + time.Duration(i)*each
		spans[i].To = spans[i].From + each
		spans[i].Voters = sets.Except(c.Nodes, slices.Concat(spans[i].Learners, spans[i].Removed))
	}
	c.inject("chain all").Faults[0].Chain = &chain.Record{Spans: spans}
	return c
}

func (c *cluster) refuse(kind linearizability.Kind) *cluster {
	for i, op := range c.History.Operations {
		if op.Kind == kind && isTroubled(op.Call) {
			c.History.Operations[i].Outcome = linearizability.Failed
		}
	}
	return c
}

func (c *cluster) refuseWrites() *cluster { return c.refuse(linearizability.Put) }

// spare removes the operations at some nodes.
func (c *cluster) spare(nodes ...string) *cluster {
	c.History.Operations = slices.DeleteFunc(c.History.Operations, func(op operation) bool {
		return isTroubled(op.Call) && slices.Contains(nodes, op.Node)
	})
	return c
}

func (c *cluster) report(node string, change func(*harness.Status)) *cluster {
	for _, s := range c.Samples[node] {
		if isTroubled(s.At) {
			change(s.Status)
		}
	}
	return c
}

func (c *cluster) freeze(node string) *cluster {
	return c.report(node, func(s *harness.Status) { s.Applied = 10 })
}

func (c *cluster) with(change func(*record.Record)) *cluster {
	change(&c.Record)
	return c
}

func (c *cluster) judged() (verdict.Result, verdict.Check) {
	r := Run(c.t.Context(), c.Record)
	return r, verdictOf(r, checklist.Availability)
}

// jumpTerm raises the term of a node once, in the middle of the trouble.
func (c *cluster) jumpTerm(node string) *cluster {
	for _, s := range c.Samples[node] {
		if s.At > intervals.Middle(troubled) {
			s.Status.Term += 100
		}
	}
	return c
}

func campaigning(s *harness.Status) {
	s.Role = "candidate"
	s.Term = s.Applied
}

func without(node string) chain.Span { return chain.Span{Down: []string{node}} }

func TestEachStallHasItsSymptomAlthoughTheStoreRecoversLater(t *testing.T) {
	failedHeal := func(r *record.Record) {
		r.Faults[0].Unhealed = true
		r.Healed = &record.Healed{Problems: []string{"add n3: refused"}}
	}
	refusedAdd := func(r *record.Record) {
		r.Faults[0].Refused = fault.RefusedCommand{Interval: troubled, Command: "add n3"}
	}

	for symptom, runs := range map[liveness.Symptom]map[string]*cluster{
		liveness.NoLeader: {
			"no follower campaigns": healthy(t).inject("crash n1").refuseWrites(),
			"in a chain":            healthy(t).chain(without("n1")).refuseWrites(),
			"the term jumps once":   healthy(t).inject("crash n1").jumpTerm("n2").refuseWrites(),
		},
		liveness.EndlessElections: {"terms rise": healthy(t).inject("partition n1").report("n2", campaigning).refuseWrites()},
		liveness.NoCommit: {
			"beside a dead follower":      healthy(t).inject("crash n3").refuseWrites(),
			"without a fault":             healthy(t).refuseWrites(),
			"in a chain":                  healthy(t).chain(without("n3")).freeze("n2").refuseWrites(),
			"before a heal that fails":    healthy(t).chain(without("n3")).with(failedHeal).refuseWrites(),
			"beside two dead learners":    healthy(t).inject("crash n2,n3", "n2", "n3").refuseWrites(),
			"beside a quiet removed node": healthy(t).inject("leave n3").refuseWrites(),
		},
		liveness.NoRead: {"writes succeed": healthy(t).inject("pause n3").refuse(linearizability.Get)},
		liveness.StuckFollower: {
			"without a fault":           healthy(t).freeze("n2"),
			"in a chain without writes": healthy(t).chain(chain.Span{}).spare(five...).freeze("n2"),
			"a learner":                 healthy(t).chain(chain.Span{Learners: []string{"n2"}}).freeze("n2"),
		},
		liveness.RefusedCommand: {
			"in a chain": healthy(t).chain(chain.Span{Removed: []string{"n3"}, Refused: "add n3"}),
			"in a heal":  healthy(t).inject("leave n3").with(refusedAdd).with(failedHeal),
		},
	} {
		for name, run := range runs {
			r, c := run.judged()
			if c.Verdict != verdict.Fail || len(r.Stalls) != 1 || r.Stalls[0].Symptom != symptom {
				t.Errorf("%s: want FAIL with only %s, got %+v with %+v", name, symptom, c, r.Stalls)
			}
		}
	}
}

func TestWhatACorrectStoreMayDoIsNoStall(t *testing.T) {
	lagging := func(s *harness.Status) { s.Applied -= 5 }
	cached := func(s *harness.Status) { s.Applied -= s.Applied % 10 }
	noFailover := func(r *record.Record) { r.NoFailover = true }
	failedOnce := func(r *record.Record) {
		r.History.Operations[0].Kind = linearizability.CAS
		r.History.Operations[0].Outcome = linearizability.Failed
	}
	longBackoff := func(r *record.Record) {
		for _, s := range r.Samples["n2"][10:85] {
			s.Status.Applied = 10
		}
	}

	for name, run := range map[string]*cluster{
		"nothing happens":                    healthy(t),
		"only a voter and a learner are up":  healthy(t).inject("crash n2", "n3").refuseWrites(),
		"all disks are filled":               healthy(t).inject("disk-filled all").refuseWrites(),
		"a chain has no span":                healthy(t).chain().refuseWrites().freeze("n2"),
		"each majority has too little time":  healthy(t).chain(without("n2"), without("n3"), without("n2")).refuseWrites(),
		"no client tries anything":           healthy(t).chain(without("n1")).spare(five...),
		"no client tries the leader":         healthy(t).chain(without("n3")).spare("n1").refuseWrites().refuse(linearizability.Get),
		"an unknown leader takes writes":     healthy(t).chain(without("n1")).with(failedOnce),
		"a follower is cut off":              healthy(t).inject("partition n2").freeze("n2"),
		"a follower is removed":              healthy(t).chain(chain.Span{Removed: []string{"n2"}}).freeze("n2"),
		"a follower has little bandwidth":    healthy(t).inject("bandwidth n2").freeze("n2"),
		"a follower lags, and advances":      healthy(t).report("n2", lagging),
		"a status is cached":                 healthy(t).report("n2", cached),
		"a leader without a no-op is behind": healthy(t).freeze("n1").freeze("n2").spare(five...),
		"the leader backs off":               healthy(t).inject("crash n2").with(longBackoff),
		"a store without failover":           healthy(t).with(noFailover).inject("crash n3").refuseWrites(),
	} {
		r, c := run.judged()
		if c.Verdict != verdict.Pass || len(r.Warnings) > 0 {
			t.Errorf("%s: want PASS without a warning, got %+v and %q", name, c, r.Warnings)
		}
	}
}

func TestAnOutageThatPlainRaftMayHaveFailsOnlyIfItIsPromised(t *testing.T) {
	disrupted := func(r *record.Record) {
		r.Observed.Terms = []monitoring.Term{{At: 20 * time.Second, Term: 2}, {At: 30 * time.Second, Term: 3}}
	}
	n3 := []string{"n3"}

	for promise, runs := range map[liveness.Promise][]*cluster{
		liveness.PartialPartitions:    {healthy(t).inject("bridge n2"), healthy(t).inject("partition n1 from=n3")},
		liveness.AsymmetricPartitions: {healthy(t).inject("one-way n1"), healthy(t).chain(chain.Span{Cut: []control.Link{{From: "n1", To: "n3"}}})},
		liveness.FastClocks:           {healthy(t).inject("clock-rate n3"), healthy(t).chain(chain.Span{Fast: n3})},
		liveness.BadDisks:             {healthy(t).inject("disk-hang n1"), healthy(t).chain(chain.Span{BadDisks: n3})},
		liveness.RemovedNodes:         {healthy(t).inject("leave n3").with(disrupted), healthy(t).chain(chain.Span{Removed: n3}).with(disrupted)},
	} {
		for _, run := range runs {
			run.Functions = []linearizability.Kind{linearizability.Put}
			r, c := run.refuseWrites().judged()
			namesRemedy := len(r.Warnings) == 1 && strings.Contains(r.Warnings[0], promise.Remedy())
			if c.Verdict != verdict.Pass || verdictOf(r, "coverage").Verdict != verdict.Pass || !namesRemedy {
				t.Errorf("%s: want PASS with the remedy for %s, got %+v and %q", run.Faults[0].Fault, promise, r.Checks, r.Warnings)
			}

			run.Tolerated = sets.Except(run.Tolerated, []string{string(promise)})
			r, c = run.judged()
			if c.Verdict != verdict.Fail || len(r.Warnings) > 0 {
				t.Errorf("%s with %s: want FAIL, got %+v and %q", run.Faults[0].Fault, promise, c, r.Warnings)
			}
		}
	}
}

func TestEachStoreMustRecoverAfterTheHealOfABridge(t *testing.T) {
	run := healthy(t).inject("bridge n2").refuseWrites()
	run.Faults[0].To = 32 * time.Second

	_, c := run.judged()
	if c.Verdict != verdict.Fail || !strings.Contains(c.Reason, "no write succeeded for 18s") {
		t.Errorf("got %+v", c)
	}
}

func TestAFollowerThatIsStuckInTheEndFailsOnlyOneCheck(t *testing.T) {
	run := healthy(t).freeze("n2")
	run.Converged = &record.Converged{Interval: control.Interval{From: 20 * time.Second, To: troubled.To}, Error: "n2 is behind"}

	r, c := run.judged()
	if c.Verdict != verdict.Pass || len(r.Stalls) != 1 || r.Stalls[0].Check != checklist.Converged || strings.Contains(r.Reason, "for a leader") {
		t.Errorf("got %+v with %+v: %s", c, r.Stalls, r.Reason)
	}
}

func TestAWeaknessWithinTheBoundsIsAWarning(t *testing.T) {
	for want, plant := range map[string]func(*record.Record){
		"the limit without a leader is 24s": func(r *record.Record) {
			r.Election = 8 * time.Second
			r.Bounds = record.Bounds{}.Or(3, harness.Pace{Election: r.Election})
		},
		"an election storm: 140 terms in 1.4s": func(r *record.Record) {
			for i := range 20 {
				r.Observed.Terms = append(r.Observed.Terms, monitoring.Term{At: time.Minute + time.Duration(i)*100*time.Millisecond, Term: uint64(10 * i)})
			}
		},
		"median 300ms, compared with 1ms before": func(r *record.Record) {
			for i, op := range r.History.Operations {
				if op.Call > troubled.To {
					r.History.Operations[i].Return = op.Call + 300*time.Millisecond
				}
			}
		},
	} {
		r, c := healthy(t).inject("crash n3").with(plant).judged()
		if c.Verdict != verdict.Pass || len(r.Warnings) != 1 || !strings.Contains(r.Warnings[0], want) {
			t.Errorf("want PASS with the warning %q, got %+v and %q", want, c, r.Warnings)
		}
	}
}

func TestAnOutageOfAStoreThatMayHaveNoFailoverFailsOnlyIfItHoldsElections(t *testing.T) {
	onlyRoles := func(r *record.Record) { r.Observed.Commit = 0 }
	noStatus := func(r *record.Record) {
		r.NoMonitor = "no status"
		r.Observed = monitoring.Observed{}
		r.Samples = nil
	}

	for name, run := range map[string]*cluster{
		"a primary that may be fixed": healthy(t).with(onlyRoles).inject("crash n1").refuseWrites(),
		"such a primary in a chain":   healthy(t).with(onlyRoles).chain(without("n1")).refuseWrites(),
		"a hidden primary":            healthy(t).with(noStatus).inject("crash n1").refuseWrites(),
	} {
		_, c := run.judged()
		if c.Verdict != verdict.Unknown || !strings.Contains(c.Reason, "no-failover") {
			t.Errorf("%s: want UNKNOWN with the line, got %+v", name, c)
		}

		run.NodeLogs = []record.NodeLog{{Node: "n1", Text: "candidate in term 1"}}
		_, c = run.judged()
		if c.Verdict != verdict.Fail {
			t.Errorf("%s, with an election in its log: want FAIL, got %+v", name, c)
		}
	}
}

func TestARunThatShowsAFailoverDoesNotAdviseNoFailover(t *testing.T) {
	run := healthy(t).inject("crash n1").refuseWrites()
	run.Services = []string{"sentinel"}
	run.Observed.Elections = append(run.Observed.Elections, monitoring.Election{At: 99 * time.Second, Node: "n2", Term: 2})

	r, c := run.judged()
	if c.Verdict != verdict.Unknown || !strings.Contains(c.Reason, "--election") || strings.Contains(r.Text(), "no-failover") {
		t.Errorf("want UNKNOWN with the advice --election alone, got %+v in\n%s", c, r.Text())
	}
}

func TestTheTimeWithoutAWriteBeginsWhenOneIsFirstWanted(t *testing.T) {
	const wanted = 10*time.Second + 511*time.Millisecond // half a second before the next acknowledgement
	hangs := func(r *record.Record) {
		op := operation{Client: 2, Node: "n1", Kind: linearizability.Put, Call: wanted, Return: wanted + time.Second}
		op.Outcome = linearizability.Failed
		r.History.Operations = append(r.History.Operations, op)
	}
	reads := func(r *record.Record) { r.History.Operations[len(r.History.Operations)-1].Kind = linearizability.Get }
	elects := func(r *record.Record) {
		r.Observed.Leaderless = []control.Interval{{From: wanted, To: wanted + 600*time.Millisecond}}
	}

	for name, run := range map[string]*cluster{
		"a write hangs beyond the next success": healthy(t).with(hangs),
		"the clients hang in reads":             healthy(t).with(hangs).with(reads),
		"a chain waits for a leader":            healthy(t).chain(chain.Span{}).with(elects),
	} {
		r, _ := run.judged()
		if r.WithoutWrite.Round(time.Millisecond) != 500*time.Millisecond {
			t.Errorf("%s: got %v, want 500ms", name, r.WithoutWrite)
		}
	}
}

func TestALimitedBandwidthExplainsAStallOnlyIfTheValuesFillIt(t *testing.T) {
	for size, want := range map[int]verdict.Verdict{100: verdict.Fail, 64 << 10: verdict.Unknown} {
		padded := func(r *record.Record) { r.Options = map[string]any{"value_size": size} }
		if _, c := healthy(t).with(padded).inject("bandwidth n1").refuseWrites().judged(); c.Verdict != want {
			t.Errorf("values of %d bytes: want %s, got %+v", size, want, c)
		}
	}
}

func TestClientsThatWaitForAFullLinkDoNotHideThatTheyFillIt(t *testing.T) {
	// The clients send three values a second before the fault, and one during it. Half of the bandwidth is 32 KiB.
	for size, want := range map[int]int{10 << 10: 0, 11 << 10: 1} {
		j := &trial{Record: healthy(t).inject("bandwidth n1").spare("n2", "n3").Record}
		j.Options = map[string]any{"value_size": size}
		if got := modelOf(j.Record).Times(duty.Slowed); len(got) != want {
			t.Errorf("values of %d bytes: got %v, want %d times", size, got, want)
		}
	}
}

func TestOnlyACommandThatKeepsFailingGetsAWarning(t *testing.T) {
	failed := chain.Answer{Command: chain.Transfer, Error: "timeout"}
	for name, c := range map[string]struct {
		answers  []chain.Answer
		warnings int
	}{
		"three failures":        {[]chain.Answer{failed, failed, failed}, 1},
		"another command works": {[]chain.Answer{failed, failed, failed, {Command: chain.Add}}, 1},
		"two failures":          {[]chain.Answer{failed, failed}, 0},
		"one success":           {[]chain.Answer{failed, failed, {Command: chain.Transfer}, failed}, 0},
	} {
		run := healthy(t).chain(chain.Span{})
		run.Faults[0].Chain.Rounds = []chain.Round{{Answers: c.answers}}
		if r, _ := run.judged(); len(r.Warnings) != c.warnings {
			t.Errorf("%s: got the warnings %q, want %d", name, r.Warnings, c.warnings)
		}
	}
}

func TestABoundThatHasRisenByLessThanASecondGetsNoWarning(t *testing.T) {
	usual := record.Bounds{}.Or(3, harness.Pace{}).Leader
	r, _ := healthy(t).inject("crash n3").with(func(r *record.Record) {
		r.Election = usual/3 + 100*time.Millisecond
		r.Bounds = record.Bounds{}.Or(3, harness.Pace{Election: r.Election})
	}).judged()

	if len(r.Warnings) > 0 {
		t.Errorf("got %q", r.Warnings)
	}
}

func TestALeaderThatRefusesWritesHasAnotherKindOfStallThanOneThatLetsThemHang(t *testing.T) {
	hangAtLeader := func(r *record.Record) {
		for i, op := range r.History.Operations {
			if op.Node == "n1" && op.Outcome == linearizability.Failed {
				r.History.Operations[i].Outcome = linearizability.Unknown
			}
		}
	}

	for want, run := range map[string]*cluster{
		"refused-writes": healthy(t).refuseWrites(),
		"no-commit":      healthy(t).refuseWrites().with(hangAtLeader),
		"no-leader":      healthy(t).inject("crash n1").refuseWrites(),
	} {
		r, _ := run.judged()
		if len(r.Stalls) != 1 || r.Stalls[0].Kind() != want {
			t.Errorf("want only %s, got %+v", want, r.Stalls)
		}
	}
}
