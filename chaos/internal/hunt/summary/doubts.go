package summary

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/document"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/calls"
	"raftlab/chaos/internal/record/declare"
	"raftlab/harness"
	"raftlab/internal/backend/egress"
	"raftlab/internal/sets"
)

// The lab excuses only what it did itself. This file lists what the system has done, or left undone, in a hunt that cannot prove a bug in
// it. Each such doubt keeps the hunt from passing until the team accepts it with one line. A hunt prints the lines of all its doubts.

// doubt is accepted by known findings, by a field of x-raftlab, or by further words in the field not-promised.
type doubt struct {
	text        string
	known       []known.Finding
	field       string
	notPromised []string
	answers     []egress.Answer // in place of field, if the team must choose one
}

// doubts returns those that the team has not accepted.
func (s *Summary) doubts() []doubt {
	open := sets.Filter(s.namedDoubts(), func(d doubt) bool { return !s.accepts(d) })

	// A project has this field only once, so the line of each doubt has the words of all.
	notPromised := s.NotPromised
	for _, d := range open {
		notPromised = sets.Union(notPromised, d.notPromised)
	}
	for i, d := range open {
		if len(d.notPromised) > 0 {
			open[i].field = "not-promised: " + strings.Join(notPromised, ",")
		}
	}
	return append(s.unrepeatedDoubts(), open...)
}

// unrepeatedDoubts needs no test for acceptance, because a known symptom never becomes a finding.
func (s *Summary) unrepeatedDoubts() (doubts []doubt) {
	for _, f := range sets.Filter(s.Findings, (*Finding).isUnexplained) {
		doubts = append(doubts, doubt{text: f.openText(), known: f.accepting(s.knownFindings())})
	}
	return doubts
}

// namedDoubts returns those that have no finding.
func (s *Summary) namedDoubts() []doubt {
	doubts := s.callDoubts()
	for _, missing := range s.Undeclared {
		switch {
		case missing.Field == declare.NoFailover:
			doubts = append(doubts, s.outageDoubt(missing))
		case missing.Blocked.IsOpen():
			doubts = append(doubts, doubt{text: missing.Blocked.Why() + "; " + missing.Why, answers: missing.Blocked.Answers()})
		case missing.Why != "":
			doubts = append(doubts, doubt{text: missing.Why, field: missing.Line()})
		case len(missing.Failing) > 1: // a single one has its line in its finding
			doubts = append(doubts, doubt{text: "the findings include several exits, which one line can declare", field: missing.Line()})
		}
	}

	keepsMembers := s.neverSucceeds(calls.Command(harness.RemoveTask)) || s.neverSucceeds(calls.Command(harness.AddTask))
	for _, u := range sets.Filter(s.Undecided, Undecided.isUnexcused) {
		followsFromCommand := keepsMembers && u.Check == verdict.HealedCheck // the lab cannot undo a change that was never confirmed
		if !followsFromCommand && !s.neverSucceeds(u.Check) {
			doubts = append(doubts, doubtOf(u))
		}
	}

	if s.Scenarios == nil {
		return doubts
	}
	for _, c := range sets.Filter(s.Scenarios.Cells, func(c huntlist.Cell) bool { return c.Unjudged }) {
		text := "no run of the scenario " + c.Name() + " had a verdict: " + c.Evidence
		doubts = append(doubts, doubt{text: text, known: acceptingName(unjudgedScenario, c.Name())})
	}
	return doubts
}

// outageDoubt is about a run in which no node took over. It offers the missing field only if no other run has refuted it.
func (s *Summary) outageDoubt(missing declare.Missing) doubt {
	if !s.FailedOver {
		return doubt{text: missing.Why + "; no run showed a failover, so set --election if you require one", field: missing.Line()}
	}

	text := missing.Why + "; the system failed over in other runs, so set --election to have such a stall reported as a finding"
	return doubt{text: text, known: acceptingName(unjudgedOutage, known.All)}
}

func (s *Summary) neverSucceeds(name string) bool {
	return s.Calls[name].OK == 0 && s.Calls[name].Owed > 0
}

// callDoubts prefers a field that takes the calls out of the hunt, because each run with them would wait in vain.
func (s *Summary) callDoubts() (doubts []doubt) {
	for _, name := range sets.Filter(slices.Sorted(maps.Keys(s.Calls)), s.neverSucceeds) {
		count := s.Calls[name]
		d := doubt{text: fmt.Sprintf("%s never succeeded in %s; last error: %s", name, humanize.Count(count.Failed, "call"),
			humanize.Shorten(cmp.Or(count.Error, "no answer"), LineMax))}

		works := func(function string) bool { return !s.neverSucceeds(calls.Function(function)) }
		switch {
		case slices.ContainsFunc(s.Functions, func(function string) bool { return calls.Function(function) == name }):
			d.field = "functions: " + strings.Join(sets.Filter(s.Functions, works), ",")
		case name == calls.Command(harness.RemoveTask), name == calls.Command(harness.AddTask):
			d.notPromised = humanize.Strings([]fault.Kind{fault.Leave, fault.Add, fault.Remove, fault.Replace})
		case name == calls.Command(harness.TransferTask):
			d.notPromised = []string{string(fault.Transfer)}
		default:
			d.known = acceptingName(name+failingCallSuffix, known.All)
		}
		doubts = append(doubts, d)
	}
	return doubts
}

func doubtOf(u Undecided) doubt {
	d := doubt{text: "a run was inconclusive: " + u.Reason}
	switch u.Check {
	case string(record.WrongDescription): // the reason says what to correct
	case PosixDisk:
		d.text = u.Reason
		d.notPromised = []string{PosixDisk}
	case Livelock:
		d.text = u.Reason
		fallthrough
	default:
		d.known = acceptingName(unjudgedCheckPrefix+u.Check, known.All)
	}

	if u.Dir != "" {
		d.text += "; see " + u.Dir
	}
	return d
}

// The names under which known.yml accepts doubts.
const (
	unjudgedScenario    = "the scenario has no verdict"
	unjudgedOutage      = "an outage has no verdict"
	unjudgedCheckPrefix = "no verdict: "
	failingCallSuffix   = " never succeeds"
)

func isNameOfDoubt(check string) bool {
	hasAffix := strings.HasPrefix(check, unjudgedCheckPrefix) || strings.HasSuffix(check, failingCallSuffix)
	return hasAffix || check == unjudgedScenario || check == unjudgedOutage
}

func acceptingName(check, entry string) []known.Finding {
	return []known.Finding{{Check: check, Entries: []string{entry}, Complete: true, Strict: true}}
}

// accepts reports whether a known finding stands for a named doubt.
func (s *Summary) accepts(d doubt) bool {
	return s.list() != nil && slices.ContainsFunc(s.list().Known, d.isAcceptedBy)
}

func (d doubt) isAcceptedBy(f huntlist.KnownFinding) bool {
	return slices.ContainsFunc(d.known, func(needed known.Finding) bool { return f.Check == needed.Check && f.Accepts(needed.Entries[0]) })
}

// acceptsDoubt reports whether the hunt has a doubt for which a known finding stands.
func (s *Summary) acceptsDoubt(f huntlist.KnownFinding) bool {
	return slices.ContainsFunc(s.namedDoubts(), func(d doubt) bool { return d.isAcceptedBy(f) })
}

// knownFindings returns them as the team has written them.
func (s *Summary) knownFindings() (all []known.Finding) {
	if s.list() == nil {
		return nil
	}
	for _, f := range s.list().Known {
		all = append(all, f.Finding)
	}
	return all
}

// doubtsText is the reason of a hunt with doubts. Otherwise it is empty.
func (s *Summary) doubtsText() string {
	doubts := s.doubts()
	switch len(doubts) {
	case 0:
		return ""
	case 1:
		return doubts[0].text
	}
	return doubts[0].text + "; and " + humanize.Count(len(doubts)-1, "more unconfirmed failure")
}

// lines returns what a team adds to accept a doubt, and says where. No line accepts an application that fails without a fault.
func (d doubt) lines() (advice string, lines []string) {
	switch {
	case strings.HasPrefix(d.field, declare.UnknownReplies+":"):
		return "For refusals and timeouts, add under http or grpc:", []string{d.field}
	case d.field != "":
		return "If this is expected, add to x-raftlab:", []string{d.field}
	case len(d.known) == 0:
		return "", nil
	}

	return "To accept this for now, add to the findings in your " + known.FileName + ":", sets.Map(d.known, known.Line)
}

func (s *Summary) doubtBlocks() (blocks []document.Block) {
	for _, d := range s.doubts() {
		advice, lines := d.lines()
		blocks = append(blocks, document.Say("review", "unconfirmed failure: "+d.text), document.Say("", advice), document.Code(lines))
		for _, answer := range d.answers {
			blocks = append(blocks, document.Say("", answer.Condition+" add to x-raftlab:"), document.Code([]string{answer.Line}))
		}
	}
	return blocks
}
