package verdict

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/declare"
	"raftlab/chaos/internal/record/logs"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// diagnosed returns the record without its logs, as package anomaly needs it.
func (j *judge) diagnosed() anomaly.Run {
	return anomaly.Run{Operations: j.History.Operations, Samples: j.Samples, Timeline: *j.timeline()}
}

func (j *judge) logTexts() map[string]string {
	texts := map[string]string{}
	for _, log := range j.NodeLogs {
		texts[log.Node] = log.Text
	}
	return texts
}

func asDiagnosed(e exits.Judged) logs.Exit {
	return logs.Exit{Node: e.Node, Line: e.Line, Graceful: e.Code == 0, Code: e.Code, At: e.At, Function: e.Function, Calls: e.Calls}
}

// firstExits returns the first exit with this verdict for each node, reason and exit code.
func (j *judge) firstExits(verdict exits.Verdict) (firsts []exits.Judged) {
	type ending struct {
		node, kind, function string
		code                 int
	}

	seen := map[ending]bool{}
	for _, e := range sets.Filter(j.ends, func(e exits.Judged) bool { return e.Verdict == verdict }) {
		key := ending{e.Node, asDiagnosed(e).Kind(), e.Function, e.Code}
		if !seen[key] {
			firsts = append(firsts, e)
		}
		seen[key] = true
	}
	return firsts
}

func (j *judge) crashes() []exits.Judged { return j.firstExits(exits.Crashed) }

// lastExit is zero if the record has none of the node.
func (j *judge) lastExit(node string) exits.Judged {
	for _, e := range slices.Backward(j.ends) {
		if e.Node == node {
			return e
		}
	}
	return exits.Judged{}
}

// lastLook returns Record.Healed without the dead nodes whose exits are in the record. One that has not crashed is a problem of the lab.
func (j *judge) lastLook() (h record.Healed) {
	if j.Healed == nil {
		return h
	}

	h.Problems = slices.Clone(j.Healed.Problems)
	for _, n := range j.Healed.Nodes {
		exit := j.lastExit(n.Node)
		isRecorded := n.Process.State == harness.Exited && exit.Verdict != "" && exit.Code == n.Process.Exit
		switch {
		case !isRecorded:
			h.Nodes = append(h.Nodes, n)
		case exit.IsExplained():
			h.Problems = append(h.Problems, n.Node+" is down because the lab failed to restart it")
		}
	}
	return h
}

// exits returns Result.Exits.
func (j *judge) exits() (all []logs.Exit) {
	for _, e := range j.crashes() {
		all = append(all, asDiagnosed(e))
	}
	return append(all, j.unrecordedExits()...)
}

// unrecordedExits returns the dead nodes that only the last look shows.
func (j *judge) unrecordedExits() (all []logs.Exit) {
	texts := j.logTexts()
	for _, n := range j.lastLook().Nodes {
		verdict, _ := Survived(n)
		if verdict == Fail {
			exit := logs.ExitOf(n.Node, texts[n.Node])
			exit.Code = n.Process.Exit
			exit.Graceful = exit.Code == 0
			all = append(all, exit)
		}
	}
	return all
}

// checkExits is the check "everything healed".
func (j *judge) checkExits() Check {
	c := checkHealed(j.lastLook(), j.unrecordedExits()...)
	if j.Ends == nil {
		return c
	}
	if j.Application == nil {
		c.Looked = fmt.Sprintf("%s, %s, and the result of each heal", humanize.Count(len(j.Nodes), "node"), j.countExits())
	}

	var reasons []string
	for _, e := range j.crashes() {
		c.Verdict = Fail
		reasons = append(reasons, e.String())
		if e.Cause.Kind != "" {
			j.lack(declare.Missing{Field: "exits", Patterns: exits.Patterns(j.Ends.Deliberate), Failing: []string{e.Pattern()}})
		}
	}
	for _, e := range j.forcedKills() {
		c.Verdict = Worst(c.Verdict, Unknown)
		reasons = append(reasons, e.String())
		j.lack(declare.Missing{Why: e.String(), Field: "exits", Patterns: append(exits.Patterns(j.Ends.Deliberate), e.Pattern())})
	}
	for _, e := range j.firstExits(exits.Signalled) {
		c.Verdict = Worst(c.Verdict, Unknown)
		reasons = append(reasons, e.String())
	}
	if j.Ends.Incomplete != "" {
		c.Verdict = Worst(c.Verdict, Unknown)
		reasons = append(reasons, "the lab may have missed an exit: "+j.Ends.Incomplete)
	}

	if c.Reason != "" {
		reasons = append(reasons, c.Reason)
	}
	c.Reason = strings.Join(reasons, "; ") + j.toDeclareExits()
	return c
}

// forcedKills returns the first kill for each node and reason that the project does not accept.
func (j *judge) forcedKills() (kills []exits.Judged) {
	for _, e := range j.ends {
		isSame := func(earlier exits.Judged) bool { return earlier.Node == e.Node && earlier.Cause.Why == e.Cause.Why }
		if e.Verdict == exits.Killed && !e.IsAccepted && !slices.ContainsFunc(kills, isSame) {
			kills = append(kills, e)
		}
	}
	return kills
}

// toDeclareExits ends a reason with the line that accepts the kills, and the crashes at an occasion.
func (j *judge) toDeclareExits() string {
	var patterns []string
	for _, e := range slices.Concat(j.crashes(), j.forcedKills()) {
		if e.Cause.Kind != "" {
			patterns = sets.Union(patterns, []string{e.Pattern()})
		}
	}
	if len(patterns) == 0 {
		return ""
	}
	return toAccept("this is intended", exits.Line("exits", j.Ends.Deliberate, patterns...))
}

// countExits returns a text such as "5 exits (1 declared, 4 injected)".
func (j *judge) countExits() string {
	counts := map[exits.Verdict]int{}
	for _, e := range j.ends {
		counts[e.Verdict]++
	}
	if len(counts) == 0 {
		return "no exit"
	}

	var parts []string
	for _, verdict := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%d %s", counts[verdict], verdict.Word()))
	}
	return fmt.Sprintf("%s (%s)", humanize.Count(len(j.ends), "exit"), strings.Join(parts, ", "))
}

// recordExits adds the exits that are excused or declared. Exits of one kind share a warning if their last lines differ only in numbers.
// A hunt groups them by their kind alone.
func (j *judge) recordExits() {
	for _, e := range j.ends {
		if !e.IsAllowed() && !e.IsAccepted {
			continue
		}

		var w warning
		if e.Verdict == exits.Excused {
			w = warning{text: e.String(), kind: warningKind(e), variant: digits.ReplaceAllString(e.Line, "")}
		}
		at := control.Interval{From: e.At, To: e.At}
		j.addExcuse(record.Excuse{Cause: e.Excuse(), Check: HealedCheck, Node: e.Node, During: at, Quote: e.String(), Verdict: Pass}, w)
	}
}

var digits = regexp.MustCompile(`\d+`)

// warningKind is equal for exits with one cause and one reason. The last line is seldom the reason of a clean exit, and a disk error is
// one reason, whichever file it has met.
func warningKind(e exits.Judged) string {
	var reason string
	if e.Code != 0 {
		reason = cmp.Or(exits.OfDisk.FindString(e.Line), asDiagnosed(e).Kind())
	}
	return fmt.Sprintf("%s, code %d: %s", e.Cause.Kind, e.Code, reason)
}

// timeOfDeath has no end, because the lab does not rely on a node that has ended by itself.
func (j *judge) timeOfDeath(exit logs.Exit) control.Interval {
	return control.Interval{From: cmp.Or(exit.At, j.LastAnswer(exit.Node)), To: math.MaxInt64 / 2}
}

// deaths returns the timeOfDeath of each exit.
func (j *judge) deaths() (times []control.Interval) {
	for _, exit := range j.result.Exits {
		times = append(times, j.timeOfDeath(exit))
	}
	return times
}
