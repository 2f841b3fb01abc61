package application

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// Steady is the shortest time for which all must work. A service often notices only a moment after a heal that its connections are dead.
const Steady = 3 * time.Second

// cause returns the fault after which a trouble began. A crash, or a series of errors or restarts, may have begun long before the wait that has noticed it.
func (r Recovery) cause(t Trouble, faults []fault.Record) (fault.Record, bool) {
	i := slices.IndexFunc(faults, func(f fault.Record) bool { return f.Number == r.Fault })
	mayBeOlder := t.Symptom == Complains || t.Symptom == Crashes || (t.Symptom == Restarts && t.Sign != nil)
	if i >= 0 && (!mayBeOlder || t.Since >= faults[i].From) {
		return faults[i], true
	}
	return LastBefore(t.Since, faults)
}

// Causes returns the cause of a trouble, and all other faults since the last recovery before it. The lab has not seen the application work
// between them, so each of them may be to blame.
func (r *Record) Causes(failed Recovery, t Trouble, faults []fault.Record) []fault.Record {
	if named := r.namedIn(t.Detail, faults); t.OfWork() && len(named) > 0 {
		return named
	}

	cause, found := failed.cause(t, faults)
	if !found {
		return nil
	}
	from, to := time.Duration(0), t.Since
	if cause.Number == failed.Fault {
		to = failed.From
	}
	for _, earlier := range r.Recoveries {
		if len(earlier.Troubles) == 0 && earlier.From <= cause.From {
			from = max(from, earlier.From)
		}
	}
	return r.withoutMisses(sets.Filter(faults, func(f fault.Record) bool {
		return f.Number == cause.Number || f.Done() && from <= f.From && f.From <= to
	}))
}

// LastBefore returns the latest fault that had begun at a time.
func LastBefore(at time.Duration, faults []fault.Record) (last fault.Record, found bool) {
	for _, f := range faults {
		if f.Done() && f.From <= at && f.From >= last.From {
			last, found = f, true
		}
	}
	return last, found
}

// Suspects returns the faults that may have caused a violation: those since the invariant last held, and one whose effect was not over
// then. An invariant in `eventually` counts only after a recovery. If it has printed the id of a request of some trials, these are the
// suspects, unless the request was done before the fault.
func (r *Record) Suspects(i Invariant, faults []fault.Record) []fault.Record {
	if i.Output == "" || i.Faultless {
		return nil
	}
	if damage := r.DamageOf(i.Name); i.Scope == HitRequests && len(damage) > 0 {
		return r.CausesOf(damage[0], faults)
	}
	wasDone := i.Eventually && i.Scope == EarlierRequests
	if named := r.namedIn(i.Output, faults); len(named) > 0 && !wasDone {
		return named
	}

	cleared := i.HeldAt
	if !i.Eventually {
		cleared -= Steady
	}
	return r.withoutMisses(sets.Filter(faults, func(f fault.Record) bool {
		return f.Done() && f.From <= i.At && f.HealedAt >= cleared
	}))
}

// Blamed returns the faults that may have caused each failed check, by its name.
func (r *Record) Blamed(faults []fault.Record) map[string][]fault.Record {
	blamed := map[string][]fault.Record{}
	for _, recovery := range r.Recoveries {
		for _, t := range recovery.Troubles {
			if t.Symptom != Unseen {
				blamed[t.Check()] = r.Causes(recovery, t, faults)
			}
		}
	}
	for _, i := range r.Invariants {
		if i.Output != "" {
			blamed[i.Name] = r.Suspects(i, faults)
		}
	}
	for _, c := range r.SecondCopies {
		if FailsStop(c) {
			blamed[StopCheck(c.Service)] = sets.Filter(faults, func(f fault.Record) bool { return f.Number == c.Number })
		}
	}
	return blamed
}

// Struck returns the services at which the faults to blame for these checks have hit. A fault at a link counts for its server.
func (r *Record) Struck(checks []string, faults []fault.Record) (services []string) {
	blamed := r.Blamed(faults)
	for _, name := range checks {
		for _, f := range blamed[name] {
			for _, c := range r.Containers {
				if slices.Contains(f.Nodes, c.Name) {
					services = sets.With(services, c.Service)
				}
			}
		}
	}
	return services
}

// Failures returns the most frequent ways in which the load has failed.
func Failures(ops []linearizability.Operation) []Error {
	kinds := map[string]Error{}
	for _, op := range ops {
		if op.Error != "" {
			kind := strings.Join(slices.Collect(Words(op.Error)), " ")
			kinds[kind] = Error{Example: op.Error, Count: kinds[kind].Count + 1}
		}
	}
	return Frequent(slices.Collect(maps.Values(kinds)))
}

// Frequent returns the most frequent errors, with short examples.
func Frequent(all []Error) []Error {
	const most = 5
	slices.SortFunc(all, func(a, b Error) int { return cmp.Or(b.Count-a.Count, cmp.Compare(a.Example, b.Example)) })

	all = all[:min(len(all), most)]
	for i := range all {
		all[i].Example = Shorten(all[i].Example)
	}
	return all
}

// lab stands for the lab in LogLine.Container. No service can have this name.
const lab = "(fault)"

// OfLab reports whether the line says that a fault begins or ends.
func (l LogLine) OfLab() bool { return l.Container == lab }

// Story returns the log lines about a violation, between the faults of their time.
func (i Invariant) Story(faults []fault.Record) []LogLine {
	if len(i.Lines) == 0 {
		return nil
	}
	story := slices.Clone(i.Lines)
	from, to := story[0].At, story[len(story)-1].At
	if i.Eventually { // a later fault may have kept the application from finishing its work
		to = i.At
	}
	for _, f := range faults {
		if f.Done() && f.HealedAt >= from-Steady && f.From <= to {
			story = append(story, LogLine{f.From, lab, fmt.Sprintf("#%d %s begins", f.Number, humanize.Fault(f.Name()))},
				LogLine{f.To, lab, fmt.Sprintf("#%d %s ends", f.Number, humanize.Fault(f.Name()))})
		}
	}
	slices.SortStableFunc(story, func(a, b LogLine) int { return cmp.Compare(a.At, b.At) })
	return story
}
