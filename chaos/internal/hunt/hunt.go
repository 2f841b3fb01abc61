package hunt

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/generate/applist"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/apptable"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/declare"
	"raftlab/chaos/internal/record/logs"
	"raftlab/chaos/schedule"
	"raftlab/internal/harness/control"
)

// Hunt describes a search. ExecuteAs, Packages, Replay, Pack, and the fields from Runs on are optional.
type Hunt struct {
	// Execute executes the schedule in a file, and makes the run directory below `out`. It returns an error if there is no verdict.
	// After the end of ctx, it returns soon, with the verdict on the operations so far. No fault begins later than `within` after the
	// warm-up, unless this is zero.
	Execute func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error)
	// ExecuteAs is like Execute, but the run is judged by this model. It is nil if the user has named the model.
	ExecuteAs func(ctx context.Context, model, file, out string, within time.Duration) (verdict.Result, error)
	// SpaceAfter returns the runs that fit the system. It gets the result of a run without faults. If `exclusive` is not empty,
	// it says why runs cannot execute at the same time.
	SpaceAfter func(calm verdict.Result) (space *swarm.Space, exclusive string, err error)
	// Command returns the command with which a user executes the schedule in a file.
	Command func(file string) string
	// Packages returns the directory of each Go package of the program, by its import path. It is nil unless the runs write their coverage.
	Packages func(context.Context) (map[string]string, error)
	// Replay is like Execute, but repeats the run in a directory with ordinary builds. It is nil unless the hunt is in virtual time.
	Replay func(ctx context.Context, run, out string) (verdict.Result, error)
	// ExecuteUntil is like Execute, but ends the run at a time since the start of the cluster, with the stacks in the logs. It is nil unless
	// the hunt is in virtual time.
	ExecuteUntil func(ctx context.Context, stopAt time.Duration, file, out string) (verdict.Result, error)
	// Pack writes a finding as a folder that can be sent to others.
	Pack func(f *summary.Finding, dir string) error
	// Overloaded reports whether the machine is so busy that it makes clients wait.
	Overloaded func() bool
	Say        func(line string)

	Dir       string // receives the summary, and the runs that are worth keeping
	Seed      uint64 // of the first run
	Parallel  int
	Deadline  time.Time
	Runs      int           // largest number of drawn runs; 0 means no limit
	CPU       time.Duration // of all runs after the first: see budget.go; 0 means no limit
	UntilFail bool          // end after the first finding
	// SaveInterval replaces the usual time after which the hunt of a cluster writes its summary again.
	SaveInterval time.Duration

	Until       huntlist.Until
	DemandsList bool // see huntlist.List.Demanded
	Shard       summary.Shard
	Known       []known.Finding
	Earlier     []string // the folders of earlier hunts
	Functions   []string // see summary.Summary.Functions
	// Regressions has the results of the regression tests, which run before the search.
	Regressions []summary.Regression
	// Status shows the line of progress in a terminal. Without it, the hunt says this line after a silence.
	Status func(line string)

	Application
}

// Application has what only the hunt of an application needs. Unseen and Guided are required.
type Application struct {
	// Unseen is the list before the first run. A hunt that ends during this run reports it as not tried.
	Unseen *applist.List
	// Guided is like Hunt.Execute, but the copy asks `guide` for more. It begins with the baseline in Hunt.Dir, if there is one.
	Guided func(ctx context.Context, file, out string, guide application.Guide) (verdict.Result, error)
	// Room returns how many copies fit this machine at most, and why no more do. The hunt asks after the first run, and then ignores Parallel.
	Room func() (copies int, why string)
	// Busy returns the share of the cores that has been busy of late. With Room, a further copy starts only while cores are idle.
	Busy func(span time.Duration) float64

	Folder      string // the value of --system
	ReplayFlags string // see summary.Finding
}

// State is a hunt in progress.
type State struct {
	Hunt
	Space    *swarm.Space
	progress *progress
	code     []function
	Began    time.Time
	End      context.CancelFunc
	real     chan struct{} // has an element while a worker uses Replay
	OneCopy  bool          // a second copy of the system cannot run on this machine
	// machine has Parallel shares. A run takes one, or all of them if it must be alone.
	machine *semaphore.Weighted

	sync.Mutex // guards the fields below, and those of the search that embeds the state

	Summary summary.Summary
	reached signals // by any run

	Drawn   int // number of runs that the search has begun
	named   int // number of directories of runs
	Broken  int // number of the latest runs that had no verdict
	Workers int // number of runs that may execute at a time

	LongestSearch time.Duration // of the drawn runs, in real time

	metered   time.Duration // the CPU time that counts for Hunt.CPU
	calmCPU   time.Duration // of the first run in virtual time, without its builds
	overspent bool          // a run was too expensive
}

// Conduct calls `search` with a context that ends in time for the deadline, and writes the summary. An error of `search` means that it
// could not begin.
func (h Hunt) Conduct(ctx context.Context, search func(context.Context, *State) error) (summary.Summary, error) {
	s := h.newState()
	s.setWorkers(h.Parallel)
	s.progress = startProgress(h)
	defer s.progress.stop()
	s.Say = s.progress.say

	searching, end := context.WithDeadline(ctx, h.Deadline.Add(-closingTime(time.Until(h.Deadline))))
	defer end()
	s.End = end
	err := search(searching, s)
	if err != nil && len(s.Summary.Findings) == 0 {
		result := s.unstarted(humanize.OneLine(err), ctx.Err() != nil)
		return s.Summary, errors.Join(err, result.Write(s.Dir))
	}

	result := s.concluded(ctx.Err() != nil)
	s.pack(result.Findings)
	return result, errors.Join(err, result.Write(h.Dir))
}

// SkipSearch writes the summary of a hunt that ends with its regression tests, because one has failed.
func (h Hunt) SkipSearch(system string) (summary.Summary, error) {
	s := h.newState()
	s.Summary.System = system

	result := s.unstarted(summary.SearchSkipped, false)
	return result, result.Write(h.Dir)
}

func (h Hunt) newState() *State {
	s := &State{Hunt: h, Began: time.Now(), reached: signals{}, real: make(chan struct{}, 1)}
	s.Summary.Seed = h.Seed
	s.Summary.Functions = h.Functions
	s.Summary.Regressions = h.Regressions
	return s
}

// unstarted returns the summary of a hunt whose search has not begun, so that CI has its results.
func (s *State) unstarted(why string, interrupted bool) summary.Summary {
	result := s.Summary
	result.Unstarted = why
	result.Interrupted = interrupted
	result.Took = time.Since(s.Began)
	if s.Unseen != nil {
		result.Table = &apptable.Table{List: s.NewList()}
	} else {
		result.Scenarios = &summary.Scenarios{List: s.NewList()}
	}

	result.Conclude()
	return result
}

// setWorkers sets the number of runs at a time. No run may execute now.
func (s *State) setWorkers(n int) {
	s.Parallel = n
	s.Workers = n
	s.Summary.Parallel = n
	s.machine = semaphore.NewWeighted(int64(n))
}

// concluded returns the summary of the hunt so far.
func (s *State) concluded(interrupted bool) summary.Summary {
	result := s.Summary
	result.Findings = slices.Clone(s.Summary.Findings)
	result.Interrupted = interrupted
	result.Took = time.Since(s.Began)

	result.Signals = len(s.reached)
	result.Unreached = s.reached.unreached()
	result.Code = codeOf(s.code, s.reached)

	isUntried := func(c huntlist.Cell) bool { return c.Status == ledger.Pending }
	endedWithList := s.Until == huntlist.UntilList && result.Scenarios != nil && !slices.ContainsFunc(result.Scenarios.Cells, isUntried)
	hadRunsLeft := !endedWithList && (s.Runs == 0 || result.Ended() <= s.Runs)
	result.Pace.OutOfTime = hadRunsLeft && !interrupted && !result.GaveUp

	result.Conclude()
	return result
}

// Save writes the summary so far, so that the results outlive a hunt that is killed.
func (s *State) Save() {
	result := s.concluded(true)
	if err := result.Write(s.Dir); err != nil {
		s.Say("could not save the summary yet: " + humanize.OneLine(err))
	}
}

// closingTime is the time that interrupted runs need to heal their faults and to judge their histories.
func closingTime(total time.Duration) time.Duration { return min(10*time.Second, total/8) }

// ErrNoFirstRun says that the first run had no time to end.
var ErrNoFirstRun = errors.New("the hunt ended during its first, fault-free run; " +
	"if the system takes this long to build and start, raise --for")

// RunFirst executes the run without faults. It builds what the other runs need, and shows whether the system and its client work at all.
func (s *State) RunFirst(ctx context.Context, load schedule.Load, guide application.Guide) (*Outcome, error) {
	s.Say("building the system and its clients, and checking them without faults; this can take minutes")
	o := s.Run(ctx, Outcome{Run: schedule.Schedule{Seed: s.Seed, Load: load, End: time.Second}, Label: "no faults", Guide: guide})
	s.Summary.System = o.System
	s.Summary.Backend = o.Backend

	switch {
	case o.IsWrong() && o.brokeOff() && o.Obstacle != record.WrongDescription:
		return o, fmt.Errorf("the hunt could not start, because the nodes did not form a cluster; see %s", o.Dir)
	case o.IsWrong(): // a finding, and the search may show others
	case o.Err != nil:
		return o, o.Err
	case o.wasLooping():
		return o, fmt.Errorf("the hunt ended during its first, fault-free run: %s; see %s", o.loop(), o.Dir)
	case o.Interrupted && len(o.Symptoms) == 0:
		return o, ErrNoFirstRun
	case len(o.Symptoms) > 0 && o.Counts.OK > 0 && slices.ContainsFunc(o.Exceptions, logs.Exception.MayStall): // a bug, and no wrong setup
	case len(o.Symptoms) > 0 && o.Counts.OK > 0 && o.silentNode() != "": // the same
	case o.Obstacle == record.WrongDescription:
		return o, control.Refusal(o.Reason + "; see " + o.Dir)
	case o.Verdict != verdict.Pass && declare.Blocked(o.Undeclared).IsOpen():
		return o, control.WithBlocked(fmt.Errorf("%s; see %s", o.Reason, o.Dir), declare.Blocked(o.Undeclared))
	case o.Verdict != verdict.Pass && len(o.Exceptions) > 0:
		return o, fmt.Errorf("the system does not work without faults: it logged an exception at %s; %s; see %s", o.Exceptions[0], o.Reason, o.Dir)
	case o.Verdict != verdict.Pass:
		return o, fmt.Errorf("the system does not work without faults: %s; see %s", o.Reason, o.Dir)
	}
	return o, nil
}

// Fit finds out from the first run which runs fit the system, and says how many execute at a time.
func (s *State) Fit(first *Outcome) (atATime string, err error) {
	space, exclusive, err := s.SpaceAfter(first.Result)
	if err != nil {
		return "", err
	}
	s.Space = space
	s.weigh(first)
	if first.Speed != nil {
		s.calmCPU = first.Speed.CPU
	}

	atATime = s.fitWorkers(exclusive)
	s.Summary.Describe(s.Space, first.Result)
	return atATime, nil
}

// fitWorkers decides how many runs execute at a time, and says so. See Hunt.SpaceAfter for `exclusive`.
func (s *State) fitWorkers(exclusive string) string {
	why := ""
	if s.Room != nil {
		var runs int
		runs, why = s.Room()
		s.setWorkers(runs)
	}
	if exclusive != "" && s.Workers > 1 {
		s.setWorkers(1)
		s.Space.Gaps = append(s.Space.Gaps, scope.Gap{What: "several runs at a time", Why: exclusive})
		why = exclusive
	}

	s.OneCopy = exclusive != "" || why != "" && s.Workers == 1

	text := humanize.Count(s.Workers, "run") + " at a time"
	if why != "" {
		text += ", because " + why
	}
	return text
}

// ReadCode reads the source at the start of the hunt, because the user may edit it later.
func (s *State) ReadCode(ctx context.Context, run string) error {
	if s.Packages == nil {
		return errors.New("needs a Go program and --backend virtual --cover")
	}

	dirs, err := s.Packages(ctx)
	if err != nil {
		return err
	}
	s.code, err = readFunctions(run, dirs)
	return err
}

// CountReached reports whether the search has begun Hunt.Runs runs.
func (s *State) CountReached() bool { return s.Runs > 0 && s.Drawn >= s.Runs }

// TimeLeft returns the time until the search must end.
func TimeLeft(ctx context.Context) time.Duration {
	deadline, _ := ctx.Deadline()
	return time.Until(deadline)
}

// NoteBroken counts a run that could not be executed. The caller holds the lock.
func (s *State) NoteBroken() {
	s.Broken++
	switch {
	case s.Broken >= summary.BrokenMax:
		s.Summary.GaveUp = true
		s.End()
	case s.Broken == summary.BrokenMax/2 && s.Workers > 1:
		s.Workers = 1
		s.Say("several runs failed to execute; slowing down to one run at a time")
	}
}
