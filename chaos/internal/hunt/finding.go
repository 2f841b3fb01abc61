package hunt

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/findings"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/report"
	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
)

// FaultsOf returns the types of the faults of a schedule, without latency and idle times. Stopping a majority, or aiming at certain files,
// counts as another type.
func FaultsOf(run schedule.Schedule) (names []string) {
	var target fault.Target
	for _, e := range run.Events {
		if swarm.Background(e) {
			continue
		}
		if e.Fault.Target != fault.Same {
			target = e.Fault.Target
		}

		name := string(e.Fault.Kind)
		if files := e.Fault.Params["file"]; files != "" {
			name += " in " + files
		}
		hitsMajority := (target == fault.All || target == fault.Majority) && !e.Fault.Directs()
		if hitsMajority && e.Fault.Kind.Type().Impact.StopsProcess() {
			name += findings.OfMajority
		}
		names = sets.With(names, name)
	}

	slices.Sort(names)
	return names
}

// KindsOf is like faultsOf, but ignores targets and files.
func KindsOf(run schedule.Schedule) (kinds []string) {
	for _, e := range run.Events {
		if !swarm.Background(e) {
			kinds = sets.With(kinds, string(e.Fault.Kind))
		}
	}
	return kinds
}

// PromiseOf returns the promise that the faults of a run need.
func PromiseOf(run schedule.Schedule, nodes int) string { return swarm.PromiseOf(run.Planned(), nodes) }

// CountAsOrdinary counts the run as a try of a finding with ordinary builds.
func (o *Outcome) CountAsOrdinary(f *summary.Finding, symptoms failure.Failure) {
	r := f.Ordinary
	switch {
	case o.Shows(f, symptoms):
		r.Appeared = true
	case o.Interrupted:
		return
	case symptoms.Recurs(o.Symptoms):
		r.Doubtful = true
	case o.Err != nil:
		r.Problem = humanize.Shorten(humanize.OneLine(o.Err), summary.LineMax)
	case o.Verdict == verdict.Environment:
		r.Problem = humanize.Shorten(o.Reason, summary.LineMax)
	case o.Verdict == verdict.Pass:
		r.Tries++
		r.Backend = o.Backend
		return
	case o.Busy:
		r.Other = string(o.Verdict) + " on an overloaded machine: " + humanize.Shorten(o.Reason, summary.LineMax)
	default:
		r.Other = string(o.Verdict) + ": " + humanize.Shorten(o.Reason, summary.LineMax)
	}

	o.Kept = true
	if r.Problem == "" {
		r.Tries++
		r.Backend = o.Backend
		r.Dir = o.Dir
	}
}

// Narrate takes the words for the first violation of a finding from its run, and gives that run a page about this violation.
func Narrate(f *summary.Finding, symptoms failure.Failure) {
	first := symptoms.Told(f.Symptom)
	f.Told = first.Name()

	var story report.Story
	if run, err := report.Read(f.Dir); err == nil { // otherwise the title has only the checks
		story = run.StoryOf(verdict.Violation(first))
		page, _ := run.WriteAbout(f.Dir, verdict.Violation(first)) // without it, the finding links to the page of the whole run
		f.NotePage(page)
	}

	f.Title = cmp.Or(first.Title, story.Headline)
	f.Diagnosis = story.Diagnosis
	f.Facts = nil
	for _, fact := range story.Facts {
		f.Facts = append(f.Facts, fact.Label+": "+fact.Text)
	}
}

// pack gives each confirmed finding its folder.
func (s *State) pack(all []*summary.Finding) {
	for _, f := range all {
		if s.Pack == nil || f.Dir == "" || !f.Confirmed() {
			continue
		}

		dir := filepath.Join(s.Dir, fmt.Sprint("finding-", f.Number))
		if err := s.Pack(f, dir); err != nil {
			s.Say(fmt.Sprintf("could not package finding %d for sending: %s", f.Number, humanize.OneLine(err)))
			continue
		}
		f.Send = dir
	}
}
