// Package hunt searches for violations. It executes runs that package swarm draws, several at a time. It repeats and shrinks each run that
// fails, groups equal violations by the rule at the top of findings.go, and ends in time with a Summary.
package hunt

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/schedule"
	"raftlab/chaos/verdict"
)

// Hunt describes a search. All fields except ExecuteAs, Packages, Replay, Runs, CPU and UntilFail are required.
type Hunt struct {
	// Execute executes the schedule in a file, and makes the run directory below `out`. It returns an error if there is no verdict.
	// After the end of ctx, it returns soon, with the verdict on the operations so far. No fault begins later than `within` after the
	// warm-up, unless this is zero.
	Execute func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error)
	// ExecuteAs is like Execute, but the run is judged by this model. It is nil if the user has named the model.
	ExecuteAs func(ctx context.Context, model, file, out string, within time.Duration) (verdict.Result, error)
	// Space returns the runs that fit the system. It gets the result of a run without faults. If `exclusive` is not empty,
	// it says why runs cannot execute at the same time.
	Space func(calm verdict.Result) (space *swarm.Space, exclusive string, err error)
	// Command returns the command with which a user executes the schedule in a file.
	Command func(file string) string
	// Packages returns the directory of each Go package of the program, by its import path. It is nil unless the runs write their coverage.
	Packages func(context.Context) (map[string]string, error)
	// Replay is like Execute, but repeats the run in a directory with ordinary builds. It is nil unless the hunt is in virtual time.
	Replay func(ctx context.Context, run, out string) (verdict.Result, error)
	// Overloaded reports whether the machine is so busy that it makes clients wait.
	Overloaded func() bool
	Say        func(line string)

	Dir       string // receives the summary, and the runs that are worth keeping
	Seed      uint64 // of the first run
	Parallel  int
	Deadline  time.Time
	Runs      int           // largest number of drawn runs; 0 means no limit
	CPU       time.Duration // no run is drawn after CPU.spent has reached it; 0 means no limit
	UntilFail bool          // end after the first finding
}

// state is a hunt in progress.
type state struct {
	Hunt
	space *swarm.Space
	code  []function
	began time.Time
	end   context.CancelFunc
	real  chan struct{} // has an element while a lane uses Replay
	// machine has Parallel shares. A run takes one, or all of them if it must be alone.
	machine *semaphore.Weighted

	mu       sync.Mutex
	summary  Summary
	reached  signals // by any run
	restarts restartTimes
	aimed    map[swarm.Pair]int // number of runs that were drawn for each pair

	drawn    int           // number of runs that the search has begun
	fresh    int           // number of seeds that it has used or skipped
	named    int           // number of directories of runs
	calm     time.Duration // duration of the run without faults
	broken   int           // number of the latest runs that had no verdict
	lanes    int           // number of runs that may execute at a time
	working  int           // number of lanes that have not ended
	heavy    int           // number of runs with a heavy load that execute now
	deferred []swarm.Run   // the opening, and runs with a heavy load for which there was no room
	crowded  int           // number of drawn runs that a finding would crowd out
	waiting  []*Finding    // not examined yet
	busy     int           // number of lanes that examine a finding
}

// calmSchedule is the first run. It builds what the other runs need, and shows whether the system and its client work at all.
var calmSchedule = schedule.Schedule{End: time.Second}

// Run searches until the deadline or the end of ctx, and writes the summary. It returns an error if the search could not begin.
func (h Hunt) Run(ctx context.Context) (Summary, error) {
	s := &state{Hunt: h, began: time.Now(), reached: signals{}, aimed: map[swarm.Pair]int{}, lanes: h.Parallel, real: make(chan struct{}, 1)}
	s.summary, s.machine = Summary{Seed: h.Seed, Parallel: h.Parallel}, semaphore.NewWeighted(int64(h.Parallel))
	searching, end := context.WithDeadline(ctx, h.Deadline.Add(-closingTime(time.Until(h.Deadline))))
	defer end()
	s.end = end
	err := s.begin(searching)
	if err != nil && len(s.summary.Findings) == 0 {
		return s.summary, err
	}
	var lanes sync.WaitGroup
	s.working = h.Parallel
	for range h.Parallel {
		lanes.Go(func() {
			for err == nil && searching.Err() == nil && s.step(searching) {
			}
		})
	}
	lanes.Wait()
	s.merge()
	summary := s.concluded(ctx.Err() != nil)
	return summary, errors.Join(err, summary.Write(h.Dir))
}

// concluded returns the summary of the hunt so far.
func (s *state) concluded(interrupted bool) Summary {
	summary := s.summary
	summary.Findings = slices.Clone(summary.Findings)
	summary.Interrupted, summary.Took = interrupted, time.Since(s.began)
	summary.Signals, summary.Unreached = len(s.reached), s.reached.unreached()
	summary.Pace.OutOfTime = !interrupted && !summary.GaveUp && (s.Runs == 0 || summary.ended() <= s.Runs)
	summary.Code = codeOf(s.code, s.reached)
	summary.conclude()
	return summary
}

// save writes the summary so far, so that the findings outlive a hunt that is killed.
func (s *state) save() {
	summary := s.concluded(true)
	if err := summary.Write(s.Dir); err != nil {
		s.Say("the summary is not saved yet: " + humanize.OneLine(err))
	}
}

// closingTime is the time that interrupted runs need to heal their faults and to judge their histories.
func closingTime(total time.Duration) time.Duration { return min(10*time.Second, total/8) }

// begin executes the run without faults, and finds out which runs fit the system.
func (s *state) begin(ctx context.Context) error {
	s.Say("first a run without faults, to see whether the system and its clients work; it also builds them, which can take minutes")
	run := swarm.Run{Schedule: calmSchedule, About: "no faults"}
	run.Schedule.Seed = s.Seed
	o := s.execute(ctx, outcome{run: run.Schedule})
	wrong := len(o.failure.Of(verdict.Safety)) > 0
	switch {
	case wrong: // a finding, and the search may show others
	case o.err != nil:
		return o.err
	case o.Interrupted && len(o.failure) == 0:
		return errors.New("the hunt ended during its first run, which has no faults; " +
			"if the system needs so long to build and start, give more time with --for")
	case o.Verdict != verdict.Pass:
		return fmt.Errorf("the system does not work without faults: %s; see %s", o.Reason, o.Dir)
	}
	space, exclusive, err := s.Space(o.Result)
	if err != nil {
		if wrong {
			s.space = &swarm.Space{}
			s.summary.describe(s.space, o.Result)
			s.count(run.About, o)
		}
		return err
	}
	s.space = space
	s.weigh(o)
	if exclusive != "" && s.lanes > 1 {
		s.lanes, s.summary.Parallel = 1, 1
		s.space.Gaps = append(s.space.Gaps, swarm.Gap{What: "several runs at a time", Why: exclusive})
	}
	if err := s.readCode(ctx, o.Dir); err != nil && space.Application == nil {
		s.space.Gaps = append(s.space.Gaps, swarm.Gap{What: codeGap, Why: humanize.OneLine(err)})
	}
	s.calm = o.Took
	s.summary.describe(s.space, o.Result)
	s.count(run.About, o)
	s.chooseOpening()
	if a := s.space.Application; a != nil {
		s.Say(fmt.Sprintf("an application of %s; connections: %s; first a list of %s", humanize.List(a.Services()), a.LinksText(),
			humanize.Count(len(s.deferred), "run")))
	}
	s.Say(fmt.Sprintf("drawing from %s of faults; %s at a time", humanize.Count(len(s.space.Kinds()), "type"), humanize.Count(s.lanes, "run")))
	return nil
}

const codeGap = "a list of unreached code"

// readCode reads the source at the start of the hunt, because the user may edit it later.
func (s *state) readCode(ctx context.Context, run string) error {
	if s.Packages == nil {
		return errors.New("needs a program in Go, and --backend virtual --cover")
	}
	dirs, err := s.Packages(ctx)
	if err == nil {
		s.code, err = readFunctions(run, dirs)
	}
	return err
}

// step examines a finding or executes a new run. It returns false if this lane has nothing more to do.
func (s *state) step(ctx context.Context) bool {
	finding, run, ok := s.next(ctx)
	switch {
	case finding != nil:
		s.examine(ctx, finding)
	case ok:
		o := s.execute(ctx, outcome{run: run.Schedule, model: s.modelFor(run.Schedule)})
		o.trim()
		s.count(run.About, o)
		s.resume(run, o)
		s.retryExcused(ctx, o)
		if heavy(run) {
			s.mu.Lock()
			s.heavy--
			s.mu.Unlock()
		}
	}
	return ok
}

// brokenMax is the number of runs in a row without a verdict after which a hunt gives up.
const brokenMax = 6

// indent begins a line that belongs to the line of a run.
const indent = "        "

// count adds a run of the search to the summary, and prints it.
func (s *state) count(about string, o *outcome) {
	signals, pairs := readSignals(o.Result), pairsOf(o)
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.Copy(s.reached, signals)
	s.restarts.add(o.Result)
	if s.restarts.count > 0 && !s.space.Virtual {
		s.space.Restart = s.restarts.mean()
	}
	s.summary.Pairs.add(pairs)
	word := s.summary.add(o)
	lines := []string{fmt.Sprintf("%6s  %-11s %-52s %8s operations", time.Since(s.began).Round(time.Second), word, about,
		humanize.Thousands(o.Counts.Operations))}
	if o.Application != nil && len(o.Application.Load) == 0 {
		lines[0] = fmt.Sprintf("%6s  %-11s %s", time.Since(s.began).Round(time.Second), word, about)
	}
	if o.kept && len(o.failure) == 0 { // the first run that had no verdict for this reason
		lines = append(lines, humanize.Shorten(s.summary.Undecided[len(s.summary.Undecided)-1].Reason, lineMax))
	}
	lines = append(lines, s.file(o, o.failure, nil)...)
	s.Say(strings.Join(lines, "\n"+indent))
	s.release(o)
	s.learn(o)
	s.broken++
	if o.err == nil && o.Verdict != verdict.Environment {
		s.broken = 0
	}
	switch {
	case o.busy && s.lanes > (s.Parallel+1)/2:
		s.lanes--
		s.Say("the machine is overloaded; from now on, " + humanize.Count(s.lanes, "run") + " at a time")
	case s.broken >= brokenMax:
		s.summary.GaveUp = true
		s.end()
	case s.broken == brokenMax/2 && s.lanes > 1:
		s.lanes = 1
		s.Say("several runs could not be executed; from now on, one run at a time")
	}
}
