package verdict

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/chain"
	"raftlab/chaos/internal/checklist"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/liveness"
	"raftlab/harness"
	"raftlab/internal/frequent"
	"raftlab/linearizability"
)

// checkAvailability gives the verdict of the rule of progress, and adds its stalls and warnings to the result. The table of excuses says
// which times do not count, and which faults may have caused a stall.
func (j *judge) checkAvailability() Check {
	p := j.progress()
	j.result.WithoutWrite = p.measuredWithoutWrite()
	j.result.NoTakeover = p.noTakeover()
	p.warn()

	c := p.withNeedlessTerms(p.checkStalls())
	if i := slices.IndexFunc(p.waits, p.failsToConverge); i >= 0 {
		stuck := p.stallOf(p.waits[i])
		stuck.Check = checklist.Converged
		j.result.Stalls = append(j.result.Stalls, stuck)
	}

	abandoned := p.abandonedWait()
	switch {
	case c.Verdict != Pass:
		return c
	case abandoned != "":
		return c.with(Unknown, abandoned)
	case len(j.TryAll) == 0:
		return c.with(Unknown, "no client tried all nodes")
	case j.NoMonitor == "" && !j.leaderKnown():
		return c.with(Unknown, "no node ever reported its status, so the times without a leader are not known")
	}
	return c
}

func (p *progress) checkStalls() Check {
	c := Check{Verdict: Pass, Looked: p.lookedAt()}
	exempt := p.unpromised()
	stalls := p.stalls(exempt...)
	if len(stalls) == 0 {
		return c
	}

	for _, e := range excuses {
		if e.verdicts[checklist.Waits] != Unknown {
			continue
		}

		exempt = append(exempt, e.during(p.judge)...)
		unexplained := p.stalls(exempt...)
		if len(unexplained) == 0 {
			return e.apply(checklist.Waits, c.with(Fail, p.reasonOf(stalls[0])))
		}
		stalls = slices.DeleteFunc(stalls, func(s liveness.Stall) bool {
			return !slices.ContainsFunc(unexplained, func(rest liveness.Stall) bool { return overlap(s.Interval, rest.Interval) })
		})
		if len(stalls) == 0 { // an explained stall had hidden another
			stalls = unexplained
		}
	}

	var reasons []string
	for _, s := range stalls {
		if !slices.ContainsFunc(p.result.Stalls, func(other liveness.Stall) bool { return other.Symptom == s.Symptom }) {
			s.Sentence = p.reasonOf(s)
			p.result.Stalls = append(p.result.Stalls, s)
			reasons = append(reasons, s.Sentence)
		}
	}
	return c.with(Fail, strings.Join(reasons, "; and "))
}

// abandonedWait describes a wait on which a chain has given up, and which no check explains. For example, a follower that gives no status
// has no lag, and a later restart may repair it.
func (p *progress) abandonedWait() string {
	hasFailed := slices.ContainsFunc(p.result.Checks, func(c Check) bool { return c.Verdict == Fail })
	if hasFailed || p.Interrupted || p.NoFailover {
		return ""
	}

	const unproven = ", but the record proves no stall; see whether each node gave its status and caught up"
	patience := max(p.Bounds.Client, p.Bounds.Converge, Bounds{}.Or(0, harness.Pace{}).Converge)
	unpromised := p.unpromised()
	hasBegun := func(r chain.Round) bool { return len(r.Met) > 0 }

	for _, f := range p.Faults {
		if f.Chain == nil || !slices.ContainsFunc(f.Chain.Rounds, hasBegun) { // the store may not fit chains
			continue
		}
		if f.Chain.Broken {
			return fmt.Sprintf("the cluster did not recover after a round of fault #%d%s", f.Number, unproven)
		}

		for _, s := range f.Chain.Spans { // a span ends as soon as its nodes make progress
			waited := longestOutside(s.Interval, unpromised)
			if waited > patience {
				return fmt.Sprintf("fault #%d waited %v for the progress of a connected majority%s", f.Number, humanize.Duration(waited), unproven)
			}
		}
	}
	return ""
}

// reasonOf adds to a stall the most frequent error that its clients got from connected nodes.
func (p *progress) reasonOf(s liveness.Stall) string {
	if s.Symptom == liveness.StuckFollower || s.Symptom == liveness.RefusedCommand {
		return s.Sentence
	}

	var errs frequent.Errors
	away := fault.Except(p.Nodes, s.Connected)
	for _, op := range p.load {
		during := s.From <= op.Call && op.Call < s.To
		if during && op.Outcome != linearizability.OK && !op.Starting && !slices.Contains(away, op.Node) {
			errs.Add(op.Error)
		}
	}
	if errs.String() == "" {
		return s.Sentence
	}
	return s.Sentence + "; the most frequent error was: " + humanize.Printable(errs.String())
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
			c.Looked = fmt.Sprintf("%s; %s during fault #%d (%s), although the leader could reach a majority (bound %d)",
				looked, newTerms, f.Number, f.Fault, p.Bounds.Terms)
		}
		if n <= p.Bounds.Terms {
			continue
		}

		s := liveness.Stall{Interval: harness.Interval{From: f.From, To: f.To}, Check: checklist.Availability, Symptom: liveness.EndlessElections}
		during := p.spanAt(middle(s.Interval))
		s.Connected = during.connected()
		s.Beside = p.needs(during)
		s.Sentence = fmt.Sprintf("%s in %v of fault #%d (%s), although the leader %s could reach a majority; the bound is %d",
			newTerms, humanize.Duration(f.To-f.From), f.Number, f.Fault, f.Leader, p.Bounds.Terms)

		if slices.ContainsFunc(s.Beside, p.tolerates) {
			p.warnOfOutage(fmt.Sprintf("%s in %v", newTerms, humanize.Duration(f.To-f.From)), s.Beside)
		} else if c.Verdict != Fail {
			c.Excused = false
			c = p.excused(checklist.Terms, s.Interval, c.with(Fail, s.Sentence))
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

	text := "longest times: "
	if p.NoMonitor == "" {
		text += fmt.Sprintf("%v in which clients waited for a leader (bound %v), ", longest(liveness.NoLeader), humanize.Duration(b.Leader))
	}
	if p.result.WithoutWrite > 0 {
		text += fmt.Sprintf("%v without a write, ", humanize.Duration(p.result.WithoutWrite))
	}
	text += fmt.Sprintf("%v without a successful operation for one of %s (bound %v)",
		longest(liveness.UnservedClient), humanize.Count(len(p.TryAll), "client"),
		humanize.Duration(b.Client))
	if stuck := longest(liveness.StuckFollower); stuck > 0 {
		text += fmt.Sprintf(", %v until a follower advanced", stuck)
	}
	if c := p.Converged; c != nil && c.To > 0 {
		text += fmt.Sprintf(", %v until the nodes agreed (bound %v)", humanize.Duration(c.To-c.From), b.Converge)
	}

	var reported time.Duration
	for _, gap := range p.result.Gaps {
		reported = max(reported, longestOutside(gap, merged(slices.Concat(p.uncounted, p.untried))))
	}
	switch {
	case p.NoMonitor != "":
		text += "; the system does not report its leader"
	case p.leaderKnown() && reported > b.Leader+p.Recovery && p.longest(liveness.NoLeader) <= b.Leader:
		text += fmt.Sprintf("; the nodes reported no leader for %v, but clients were served", humanize.Duration(reported))
	}

	if lost := total(p.interrupted()); lost > 0 {
		text += fmt.Sprintf("; %v do not count, because the lab did not forward the connections of clients", humanize.Duration(lost))
	}
	return text
}

// leaderKnown reports whether nodes have reported which of them leads.
func (j *judge) leaderKnown() bool {
	return j.NoMonitor == "" && !(j.Observed.Samples > 0 && j.Observed.Failed == j.Observed.Samples)
}
