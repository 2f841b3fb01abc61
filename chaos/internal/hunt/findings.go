package hunt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/swarm"
	"raftlab/chaos/schedule"
)

// Finding is a group of runs that have failed in the same way, under the same faults.
type Finding struct {
	violation
	Number   int           `json:"number"`
	Reason   string        `json:"reason"`
	After    time.Duration `json:"after_ns"`           // since the start of the hunt
	Runs     int           `json:"runs"`               // of the search that showed it
	Tries    int           `json:"tries"`              // repetitions of the first run
	Repeated int           `json:"repeated"`           // those that failed in the same way
	Exact    bool          `json:"exact,omitempty"`    // a repetition in virtual time had the same fingerprint
	Faults   []string      `json:"faults"`             // see faultsOf; of the smallest schedule
	Workload string        `json:"workload,omitempty"` // empty for the usual one
	Promise  string        `json:"promise,omitempty"`
	Schedule string        `json:"schedule"` // the smallest that failed
	Shrunk   string        `json:"shrunk,omitempty"`
	Dir      string        `json:"run,omitempty"` // of the run with this schedule
	Repeat   string        `json:"repeat,omitempty"`
	FirstDir string        `json:"first_run,omitempty"` // of the run before shrinking
	Ordinary *Ordinary     `json:"ordinary,omitempty"`  // only in virtual time

	ShrinkingCut bool `json:"shrinking_cut,omitempty"` // the time ended before the search for a smaller run

	first   schedule.Schedule
	whole   violation // of the first run
	outcome outcome   // of the first run
	same    *Finding  // the finding into which this one was merged
}

// Confirmed reports whether the hunt fails because of the finding. The history of one run proves a wrong answer. A long wait can also come
// from this machine, which executes several runs at a time, so it must happen again.
func (f *Finding) Confirmed() bool { return f.Safety || f.Repeated > 0 }

// dismissed reports whether a long wait has appeared in none of all its repetitions.
func (f *Finding) dismissed() bool { return !f.Confirmed() && f.Tries >= repetitionsMax }

const ofMajority = " of a majority"

// faultsOf returns the types of the faults of a schedule, without latency and idle times. Stopping a majority, or aiming at certain files, counts as another type.
func faultsOf(run schedule.Schedule) (names []string) {
	var target fault.Target
	for _, e := range run.Events {
		if swarm.Background(e) {
			continue
		}
		name := string(e.Fault.Kind)
		if files := e.Fault.Params["file"]; files != "" {
			name += " in " + files
		}
		if e.Fault.Target != fault.Same {
			target = e.Fault.Target
		}
		if (target == fault.All || target == fault.Majority) && e.Fault.Kind.Type().Impact.StopsProcess() {
			name += ofMajority
		}
		names = fault.Union(names, []string{name})
	}
	slices.Sort(names)
	return names
}

// explains reports whether the schedule has all types of faults that the finding is known to need.
func (f *Finding) explains(faults []string) bool {
	return !slices.ContainsFunc(f.Faults, func(name string) bool {
		return !slices.Contains(faults, name) && !slices.Contains(faults, name+ofMajority)
	})
}

// reaches reports whether the finding can be the cause of a violation in a workload, which is empty for the usual one. Faults that break
// the usual workload probably break the others too. A bug in another workload may need one of its functions.
func (f *Finding) reaches(workload string) bool { return f.Workload == "" || f.Workload == workload }

// unusual returns the workload of a run, unless it is the usual one.
func unusual(run schedule.Schedule, workloads []string) string {
	if slices.Index(workloads, run.Workload) <= 0 {
		return ""
	}
	return run.Workload
}

// crowdsOut reports whether the search should skip a run, because it has seen this finding often enough.
func (f *Finding) crowdsOut(run schedule.Schedule, workloads []string) bool {
	workload := unusual(run, workloads)
	return f.Confirmed() && f.Runs+f.Repeated >= 3 && f.explains(faultsOf(run)) && !f.everywhere() &&
		f.reaches(workload) && (workload == f.Workload || len(f.Faults) > 0)
}

// everywhere reports whether the finding needs no fault, and leaves its checker able to see other patterns. Any run can show it, so it
// explains only its own symptoms.
func (f *Finding) everywhere() bool {
	return f.Safety && len(f.Faults) == 0 && len(fault.Except(f.Symptoms, f.Checks)) > 0
}

// covers reports whether the finding explains all that another one has shown.
func (f *Finding) covers(other *Finding) bool {
	return f.resembles(other.violation) && f.explains(other.Faults) && f.reaches(other.Workload) &&
		(!f.everywhere() || len(fault.Except(other.Symptoms, f.Symptoms)) == 0)
}

// repeats reports whether a repetition has shown the finding. One bug has different symptoms in different runs, so the same check suffices,
// unless another bug fails this check in any run.
func (s *state) repeats(f *Finding, v *violation) bool {
	if v == nil {
		return false
	}
	shares := func(checks []string) bool { return len(fault.Except(f.Checks, checks)) < len(f.Checks) }
	masks := func(other *Finding) bool { return other.everywhere() && shares(other.Checks) }
	return f.resembles(*v) || shares(v.Checks) && !slices.ContainsFunc(s.summary.Findings, masks)
}

// found adds a failed run to its finding, or begins a new one. It returns a line for the user, and whether the run must be kept.
// A finding that is not confirmed takes no runs: it may come from this machine, and this run from a bug.
func (s *state) found(run swarm.Run, o outcome, v violation) (about string, keep bool) {
	for _, f := range s.summary.Findings {
		if f.everywhere() {
			v = v.only(fault.Except(v.Symptoms, f.Symptoms))
		}
	}
	workload := unusual(run.Schedule, s.space.Workloads)
	for _, f := range s.summary.Findings {
		if f.Confirmed() && f.resembles(v) && f.explains(faultsOf(run.Schedule)) && f.reaches(workload) {
			f.Runs++
			return fmt.Sprintf("like violation %d: %s", f.Number, shortened(v.reason, lineMax)), f.Runs <= 3
		}
	}
	s.summary.numbered++
	f := &Finding{violation: v, Number: s.summary.numbered, After: time.Since(s.began), Runs: 1, Workload: workload, FirstDir: o.Dir, first: run.Schedule, whole: v, outcome: o}
	if s.Replay != nil {
		f.Ordinary = &Ordinary{}
	}
	s.shownBy(f, run.Schedule, o, v)
	s.summary.Findings, s.waiting = append(s.summary.Findings, f), append(s.waiting, f)
	return fmt.Sprintf("violation %d: %s", f.Number, shortened(v.reason, lineMax)), true
}

// shownBy makes a run the one that the finding shows to the user.
func (s *state) shownBy(f *Finding, run schedule.Schedule, o outcome, v violation) {
	f.violation, f.Reason, f.Dir, f.Schedule, f.Faults = v, v.reason, o.Dir, run.String(), faultsOf(run)
	f.Repeat = s.Command(filepath.Join(o.parent, scheduleFile))
	var faults []fault.Fault
	for _, e := range run.Events {
		faults = append(faults, e.Fault)
	}
	f.Promise = swarm.PromiseOf(faults, len(f.outcome.Nodes))
}

// Limits of the runs that examine one finding. A run in virtual time is cheap, and repeats exactly.
const (
	repetitionsMax   = 3
	shrinkingMax     = 8
	virtualShrinking = 40
)

// calmShrunk is the length of the run that shows whether a finding needs no fault at all.
const calmShrunk = 6 * time.Second

// examine repeats the first run of a finding until it fails again, and then searches for a smaller run that fails too.
func (s *state) examine(ctx context.Context, f *Finding) {
	s.Say(fmt.Sprintf("        violation %d is now repeated and shrunk; after Ctrl-C, the summary still has it", f.Number))
	var took time.Duration
	for n := 0; n < 2*repetitionsMax && f.Tries < repetitionsMax && f.Repeated == 0 && ctx.Err() == nil; n++ {
		began := time.Now()
		o := s.execute(ctx, f.first)
		took = time.Since(began)
		s.mu.Lock()
		s.summary.Examining++
		if s.repeats(f, s.violation(o)) {
			f.Tries, f.Repeated = f.Tries+1, f.Repeated+1
			f.Exact = o.Fingerprint != "" && o.Fingerprint == f.outcome.Fingerprint
		} else if !o.Interrupted && !o.busy {
			f.Tries++
		}
		s.mu.Unlock()
		s.discard(o)
	}
	s.Say(fmt.Sprintf("        violation %d %s", f.Number, f.repetitions()))
	if f.Repeated > 0 && len(f.first.Events) > 0 {
		s.shrink(ctx, f, took)
	}
	s.tryOrdinary(ctx, f)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busy--
	s.merge()
	if s.UntilFail && f.Confirmed() {
		s.end()
	}
}

func (f *Finding) repetitions() string {
	switch {
	case f.Tries == 0:
		return "was not repeated, because the hunt ended or the machine was overloaded"
	case f.Exact:
		return "repeats exactly: a second run had the same fingerprint"
	case f.Repeated == 0:
		return "did not appear again in " + humanize.Count(f.Tries, "repetition")
	}
	return fmt.Sprintf("appeared again in %d of %s", f.Repeated, humanize.Count(f.Tries, "repetition"))
}

// shrink takes at most a sixth of the hunt for the first finding, a twelfth for the second, and so on, so that the search goes on. Each gets the
// time of three runs, because a finding with all its faults explains few later runs. `raftlab shrink` can continue from the run that it has found.
func (s *state) shrink(ctx context.Context, f *Finding, oneRun time.Duration) {
	s.mu.Lock()
	place := max(0, slices.Index(s.summary.Findings, f)) + 1
	s.mu.Unlock()
	most := s.Deadline.Sub(s.began) / 6
	ctx, cancel := context.WithTimeout(ctx, min(most, max(most/time.Duration(place), 3*oneRun)))
	defer cancel()
	begin := schedule.Candidate{Schedule: f.first, Clients: cmp.Or(s.Clients, f.first.Load.Or(schedule.DefaultLoad).Clients)}
	shrinker := schedule.Shrinker{Tries: 1, Rate: 1, Runs: shrinkingMax}
	if s.space.Virtual {
		shrinker.Runs = virtualShrinking
	}
	shrinker.Try = func(ctx context.Context, c schedule.Candidate) (bool, error) {
		if c.Equal(begin) || ctx.Err() != nil { // examine has repeated this run
			return ctx.Err() == nil, ctx.Err()
		}
		if s.Clients > 0 && c.Clients != s.Clients { // the run would have all clients, and the summary would name fewer
			return false, nil
		}
		run := c.Loaded()
		o := s.execute(ctx, run)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.summary.Examining++
		v := s.violation(o)
		if v == nil || !f.resembles(*v) || f.same != nil || o.Interrupted {
			s.discard(o)
			return false, f.merged()
		}
		s.shownBy(f, run, o, v.only(f.Symptoms))
		f.Shrunk = fmt.Sprintf("from %s to %s", begin, c)
		s.merge()
		return true, f.merged()
	}
	calm := begin // the Shrinker keeps at least one fault
	calm.Schedule.Events, calm.Schedule.End = nil, min(f.first.End, calmShrunk)
	failed, err := shrinker.Try(ctx, calm)
	if !failed && err == nil {
		_, err = shrinker.Shrink(ctx, begin)
	}
	s.mu.Lock()
	f.ShrinkingCut = ctx.Err() != nil
	if rest := fault.Except(f.whole.Symptoms, f.Symptoms); f.everywhere() && len(rest) > 0 { // the faults of the first run may have shown another bug
		about, _ := s.found(swarm.Run{Schedule: f.first}, f.outcome, f.whole.only(rest))
		s.Say("        " + about)
	}
	s.mu.Unlock()
	if err != nil && ctx.Err() == nil && !errors.Is(err, errMerged) {
		s.Say(fmt.Sprintf("        violation %d was not shrunk: %s", f.Number, humanize.OneLine(err)))
	} else if f.Shrunk != "" {
		s.Say(fmt.Sprintf("        violation %d was shrunk %s", f.Number, f.Shrunk))
	}
}

var errMerged = errors.New("the finding is like another one")

func (f *Finding) merged() error {
	if f.same != nil {
		return errMerged
	}
	return nil
}

// merge joins findings of which shrinking has shown that they need the same faults. The one that needs fewer types stays.
func (s *state) merge() {
	for _, f := range s.summary.Findings {
		for _, other := range s.summary.Findings {
			if other != f && f.same == nil && other.same == nil && f.covers(other) && (f.Confirmed() || f.dismissed() && other.dismissed()) {
				other.same, f.Runs, f.After = f, f.Runs+other.Runs, min(f.After, other.After)
				s.Say(fmt.Sprintf("        violation %d is like violation %d", other.Number, f.Number))
			}
		}
	}
	merged := func(f *Finding) bool { return f.same != nil }
	s.summary.Findings, s.waiting = slices.DeleteFunc(s.summary.Findings, merged), slices.DeleteFunc(s.waiting, merged)
}

// keepSchedules writes the schedules of findings that come from another machine into dir.
func (s *Summary) keepSchedules(dir string, command func(file string) string) error {
	for _, f := range s.Findings {
		file := filepath.Join(dir, fmt.Sprintf("finding-%d.txt", f.Number))
		if err := os.WriteFile(file, []byte(f.Schedule), 0o644); err != nil {
			return err
		}
		f.Repeat = command(file)
	}
	return nil
}

// lineMax limits a reason in the progress. The summary has all of it.
const lineMax = 200

func shortened(text string, most int) string {
	if runes := []rune(text); len(runes) > most {
		return string(runes[:most]) + "…"
	}
	return text
}
