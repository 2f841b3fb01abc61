package exits

import (
	"slices"
	"time"
)

// A crash loop is loopMin exits of a node without a fault, each within loopGap of the one before.
const (
	loopMin = 5
	loopGap = 5 * time.Second
)

// Judge returns each exit with its verdict. One cause excuses one later exit of its node. Only while a cause lasts, as damaged files do,
// may the node end at each start. The record may be nil.
func (r *Record) Judge() (all []Judged) {
	if r == nil {
		return nil
	}

	nodes := map[string]*account{}
	for _, e := range r.Exits {
		if nodes[e.Node] == nil {
			nodes[e.Node] = r.accountOf(e.Node)
		}
		node := nodes[e.Node]

		j := node.explain(e)
		switch {
		case j.Verdict == Injected:
		case j.Verdict == Killed:
			j.IsAccepted = j.isKillIn(r.Deliberate)
		case j.Cause.Kind != "" && (j.matches(r.Deliberate) || j.matches(r.Expected)):
			j.Verdict = Declared
		case j.matches(r.Deliberate): // a store may also end by sending itself a signal
			j.Verdict = Declared
			j.Loops = node.countsAsLoop(e)
			if j.Loops {
				j.Verdict = Crashed
			}
		}

		node.lastExit = e.At
		all = append(all, j)
	}
	return all
}

// account has the causes of one node, and what they have explained so far.
type account struct {
	causes   []*credit
	lastExit time.Duration
	streak   int // of declared exits without a fault
}

type credit struct {
	Cause
	isUsed  bool // it has explained an exit
	isSpent bool // it explains no further one
}

func (r *Record) accountOf(node string) *account {
	a := &account{}
	for _, c := range r.Causes {
		if c.Node == node || c.Node == "" && !slices.Contains(c.Spares, node) {
			a.causes = append(a.causes, &credit{Cause: c})
		}
	}
	return a
}

// explain judges an exit by its causes alone.
func (a *account) explain(e Exit) Judged {
	if e.Evicted && (e.isClean() || e.isFromOutside()) && !e.isKill() {
		return Judged{Exit: e, Verdict: Injected}
	}

	for _, c := range a.causes {
		if c.Kind == Stop && e.obeys(c.Code) && a.charge(c, ruleOf(Stop), e) {
			return Judged{Exit: e, Verdict: Injected, Cause: c.Cause}
		}
	}

	r, cause := a.firstFit(rules, e)
	switch {
	case r.kind == Stuck && a.waitsForDisk(e):
		return Judged{Exit: e, Verdict: Injected, Cause: cause}
	case r.kind != "":
		return Judged{Exit: e, Verdict: r.verdict, Cause: cause}
	case e.Evicted && e.isKill():
		return Judged{Exit: e, Verdict: Injected}
	case e.Asked != "" && (e.isClean() || e.Code == 1 && len(e.Reports) == 0): // many programs return the error of their cancelled context
		return Judged{Exit: e, Verdict: Signalled}
	case e.isFromOutside() && !e.Own:
		return Judged{Exit: e, Verdict: Signalled}
	}

	_, cause = a.firstFit(occasions, e)
	return Judged{Exit: e, Verdict: Crashed, Cause: cause}
}

// firstFit charges an exit to the first rule that has a cause for it. Both results are zero if there is none.
func (a *account) firstFit(table []rule, e Exit) (rule, Cause) {
	for _, r := range table {
		for _, c := range a.causes {
			if c.Kind == r.kind && a.charge(c, r, e) {
				return r, c.Cause
			}
		}
	}
	return rule{}, Cause{}
}

// waitsForDisk reports whether the lab held an fsync of a process when it ended. Such a process cannot shut down.
func (a *account) waitsForDisk(e Exit) bool {
	return slices.ContainsFunc(a.causes, func(c *credit) bool { return c.Kind == HeldSync && c.From <= e.At && e.At <= c.To })
}

// charge reports whether a cause explains an exit, and uses it up if so.
func (a *account) charge(c *credit, r rule, e Exit) bool {
	metEarlierProcess := !r.lasts && a.lastExit > c.From
	if c.isSpent || e.At < c.From || metEarlierProcess {
		return false
	}

	isPrompt := e.At <= c.To+r.grace && r.fits(e)
	mayHaveMet := r.isLogged || a.lastExit <= c.To
	isLate := mayHaveMet && !c.isUsed && r.fitsLate != nil && r.fitsLate(e)
	if !isPrompt && !isLate {
		return false
	}

	c.isUsed = true
	c.isSpent = !r.lasts || e.At > c.To
	return true
}

// countsAsLoop counts a declared exit without a cause, and reports whether the node is in a crash loop.
func (a *account) countsAsLoop(e Exit) bool {
	isUnderFault := slices.ContainsFunc(a.causes, func(c *credit) bool {
		awaitsAdd := c.Kind == Joining && c.Node == e.Node
		return (c.Kind == AnyFault || awaitsAdd) && c.From <= e.At && e.At <= c.To
	})
	switch {
	case isUnderFault:
		a.streak = 0
	case e.At-a.lastExit > loopGap:
		a.streak = 1
	default:
		a.streak++
	}
	return a.streak >= loopMin
}
