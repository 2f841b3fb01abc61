package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/record/declare"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/history/frequent"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// checkAvailability gives the verdict of the rule of progress, and adds its stalls and warnings to the result. The table of excuses says
// which times do not count, and which faults may have caused a stall.
func (j *judge) checkAvailability() Check {
	p := j.progress()
	j.result.NoTakeover = p.noTakeover()
	p.warn()

	c := p.withNeedlessTerms(p.checkStalls())
	final, isPending := p.finalWait()
	if isPending {
		j.result.Stalls = append(j.result.Stalls, p.stallOf(final))
	}

	switch {
	case c.Verdict != Pass:
		return c
	case len(j.TryAll) == 0:
		return c.with(Unknown, "no client tried all nodes")
	case j.NoMonitor == "" && !j.leaderKnown():
		return c.with(Unknown, "no node ever reported its status, so the time without a leader is unknown")
	}

	if reason := cmp.Or(p.slowFailover(), p.unforwardedWrite()); reason != "" {
		return c.with(Unknown, reason)
	}
	return p.unlessUnjudged(c)
}

// unlessUnjudged keeps an outage from passing only because the lab does not know whether the store holds elections.
func (p *progress) unlessUnjudged(c Check) Check {
	owed := p.withoutWrite(slices.Concat(p.slowed(), p.bursts(), p.tolerated)...)
	if len(p.provenStalls()) > 0 || owed <= p.Bounds.Client || p.NoFailover || p.holdsElections() {
		return c
	}

	reason := fmt.Sprintf("no write for %v although a majority was connected; the lab cannot tell whether this system fails over, "+
		"so set --election to require a failover", humanize.Duration(owed))
	p.lack(declare.Missing{Why: reason, Field: "no-failover", Value: `"true"`})
	return c.with(Unknown, reason+toAccept("it does not", `no-failover: "true"`))
}

func (p *progress) checkStalls() Check {
	c := passing(len(p.History.Operations), p.lookedAt())
	stalls := p.stalls()
	if len(stalls) == 0 {
		return p.withDoubt(c)
	}

	var reasons []string
	for _, s := range stalls {
		if !slices.ContainsFunc(p.result.Stalls, func(other liveness.Stall) bool { return other.Kind() == s.Kind() }) {
			s.Sentence = p.reasonOf(s)
			p.result.Stalls = append(p.result.Stalls, s)
			reasons = append(reasons, s.Sentence)
		}
	}
	return c.with(Fail, strings.Join(reasons, "; and "))
}

// withDoubt lets the first wait that is UNKNOWN decide the check. A proven stall comes before a wait that the history does not confirm.
func (p *progress) withDoubt(c Check) Check {
	doubts := sets.Filter(p.rulings, func(r ruling) bool { return r.verdict != Pass })
	for _, r := range doubts {
		if p.isProven(*r.wait) {
			return p.ruled(r, c.with(Fail, p.reasonOf(p.stallOf(*r.wait))))
		}
	}
	if len(doubts) == 0 {
		return c
	}

	first := doubts[0]
	if first.rule.cause == floodCause {
		p.result.UnprovenFlood = p.floodOf(*first.wait)
		return p.ruled(first, c.with(Fail, p.stallOf(*first.wait).Sentence))
	}
	return p.ruled(first, c.with(Fail, first.wait.String()))
}

// reasonOf adds to a stall the most frequent error that its clients got from connected nodes.
func (p *progress) reasonOf(s liveness.Stall) string {
	if s.Symptom == liveness.StuckFollower || s.Symptom == liveness.RefusedCommand {
		return s.Sentence
	}

	var errs frequent.Errors
	away := sets.Except(p.Nodes, s.Connected)
	for _, op := range p.load {
		during := s.From <= op.Call && op.Call < s.To
		if during && op.Outcome != linearizability.OK && !op.Starting && !slices.Contains(away, op.Node) {
			errs.Add(op.Error)
		}
	}
	if errs.String() == "" {
		return s.Sentence
	}
	return s.Sentence + "; most frequent error: " + humanize.Printable(errs.String())
}

// withNeedlessTerms adds the elections during faults that spared the leader, while no other fault was in force. Each new leader may serve
// at once, so no wait shows them. It counts terms, because the monitor can miss a short leadership.
func (p *progress) withNeedlessTerms(c Check) Check {
	most := 0
	looked := c.Looked
	for _, f := range p.Faults {
		if !p.leaderKnown() || f.Evidence.Outcome != fault.Verified || !f.SparesLeader() || overlapped(f, p.Faults) {
			continue
		}

		n := p.termsDuring(f)
		newTerms := humanize.Count(n, "new term")
		if n > most {
			most = n
			c.Looked = fmt.Sprintf("%s; %s during fault #%d (%s), although the leader could reach a majority (limit %d)",
				looked, newTerms, f.Number, f.Fault, p.Bounds.Terms)
		}
		if n <= p.Bounds.Terms {
			continue
		}

		s := liveness.Stall{Interval: control.Interval{From: f.From, To: f.To}, Check: checklist.Availability, Symptom: liveness.EndlessElections}
		during := p.stateAt(middle(s.Interval))
		s.Connected = during.Connected()
		s.Beside = p.needs(during)
		s.Sentence = fmt.Sprintf("%s in %v of fault #%d (%s), although the leader %s could reach a majority; the limit is %d",
			newTerms, humanize.Duration(f.To-f.From), f.Number, f.Fault, f.Leader, p.Bounds.Terms)

		quote := fmt.Sprintf("%s in %v", newTerms, humanize.Duration(f.To-f.From))
		r := p.excuse(sighting{Interval: s.Interval, kind: checklist.Terms, check: checklist.Availability, quote: quote})[0]
		if r.verdict != Pass && c.Verdict != Fail {
			c.Excused = false
			c = p.ruled(r, c.with(Fail, s.Sentence))
			p.result.Stalls = []liveness.Stall{s}
		}
	}
	return c
}

func (j *judge) termsDuring(f fault.Record) int {
	last := f.Term
	for _, t := range j.Observed.Terms {
		if t.At <= f.To {
			last = max(last, t.Term)
		}
	}
	return int(last - f.Term)
}

func (p *progress) lookedAt() string {
	b := p.Bounds
	longest := func(lack liveness.Symptom) time.Duration { return humanize.Duration(p.longest(lack)) }

	text := "longest waits with a connected majority: "
	if p.NoMonitor == "" {
		text += fmt.Sprintf("%v for a leader (limit %v), ", longest(liveness.NoLeader), humanize.Duration(b.Leader))
	}
	text += fmt.Sprintf("%v for a successful operation at any node (limit %v)",
		longest(liveness.UnservedClient), humanize.Duration(b.Client))
	if stuck := longest(liveness.StuckFollower); stuck > 0 {
		text += fmt.Sprintf(", %v for a follower to advance", stuck)
	}
	if c := p.Converged; c != nil && c.To > 0 {
		text += fmt.Sprintf(", %v for the nodes to converge (limit %v)", humanize.Duration(c.To-c.From), b.Converge)
	}

	var reported time.Duration
	uncounted := merged(append(p.uncounted(), p.untried...))
	for _, gap := range p.result.Gaps {
		reported = max(reported, longestOutside(gap, uncounted))
	}
	switch {
	case p.NoMonitor != "":
		text += "; the system does not report its leader"
	case p.leaderKnown() && reported > b.Leader+p.Recovery && p.longest(liveness.NoLeader) <= b.Leader:
		text += fmt.Sprintf("; the nodes reported no leader for %v, but clients were served", humanize.Duration(reported))
	}

	directed := total(p.directed())
	if directed > 0 {
		text += fmt.Sprintf("; excluding %v in which the lab controlled clients and messages", humanize.Duration(directed))
	}
	if bursts := len(p.bursts()); bursts > 0 {
		text += fmt.Sprintf("; the timer restarted at %s injected before the store could recover", humanize.Count(bursts, "fault"))
	}
	if lost := total(p.interrupted()); lost > 0 {
		text += fmt.Sprintf("; excluding %v in which the lab did not forward client connections", humanize.Duration(lost))
	}
	return text
}

// leaderKnown reports whether nodes have reported which of them leads.
func (j *judge) leaderKnown() bool {
	return j.NoMonitor == "" && !(j.Observed.Samples > 0 && j.Observed.Failed == j.Observed.Samples)
}
