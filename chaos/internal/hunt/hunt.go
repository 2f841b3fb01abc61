// Package hunt searches for violations. It executes runs that package swarm draws, several at a time. It repeats and shrinks each run that
// fails, groups equal violations, and ends in time with a Summary.
package hunt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/swarm"
	"raftlab/chaos/schedule"
	"raftlab/chaos/verdict"
)

// Hunt describes a search. All fields except Packages, Replay, Clients, Runs and UntilFail are required.
type Hunt struct {
	// Execute executes the schedule in a file, and makes the run directory below `out`. It returns an error if there is no verdict.
	// After the end of ctx, it returns soon, with the verdict on the operations so far. No fault begins later than `within` after the
	// warm-up, unless this is zero.
	Execute func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error)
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
	Clients   int  // of every run, whatever its schedule says; 0 if the user has not fixed the number
	Runs      int  // largest number of drawn runs; 0 means no limit
	UntilFail bool // end after the first finding
}

// state is a hunt in progress.
type state struct {
	Hunt
	space *swarm.Space
	code  []function
	began time.Time
	end   context.CancelFunc
	real  chan struct{} // has an element while a lane uses Replay

	mu       sync.Mutex
	summary  Summary
	reached  signals // by any run
	restarts restartTimes
	drawn    int           // number of runs that the search has begun
	fresh    int           // number of seeds that it has used or skipped
	named    int           // number of directories of runs
	calm     time.Duration // duration of the run without faults
	broken   int           // number of the latest runs that had no verdict
	lanes    int           // number of runs that may execute at a time
	heavy    int           // number of runs with a heavy load that execute now
	deferred []swarm.Run   // the opening, and runs with a heavy load for which there was no room
	opening  []uint64      // seeds of the runs that open has put first
	waiting  []*Finding    // not examined yet
	busy     int           // number of lanes that examine a finding
}

// calmSchedule is the first run. It builds what the other runs need, and shows whether the system and its client work at all.
var calmSchedule = schedule.Schedule{End: time.Second}

// Run searches until the deadline or the end of ctx, and writes the summary. It returns an error if the search could not begin.
func (h Hunt) Run(ctx context.Context) (Summary, error) {
	s := &state{Hunt: h, began: time.Now(), reached: signals{}, lanes: h.Parallel, real: make(chan struct{}, 1)}
	s.summary = Summary{Seed: h.Seed, Parallel: h.Parallel}
	searching, end := context.WithDeadline(ctx, h.Deadline.Add(-closingTime(time.Until(h.Deadline))))
	defer end()
	s.end = end
	if err := s.begin(searching); err != nil {
		return s.summary, err
	}
	var lanes sync.WaitGroup
	for lane := range h.Parallel {
		lanes.Go(func() {
			for searching.Err() == nil && s.step(searching, lane) {
			}
		})
	}
	lanes.Wait()
	s.summary.Interrupted, s.summary.Took = ctx.Err() != nil, time.Since(s.began)
	s.summary.Signals, s.summary.Unreached = len(s.reached), s.reached.unreached()
	s.summary.Code = codeOf(s.code, s.reached)
	s.summary.conclude()
	return s.summary, s.summary.Write(h.Dir)
}

// closingTime is the time that interrupted runs need to heal their faults and to judge their histories.
func closingTime(total time.Duration) time.Duration { return min(10*time.Second, total/8) }

// begin executes the run without faults, and finds out which runs fit the system.
func (s *state) begin(ctx context.Context) (err error) {
	s.Say("first a run without faults, to see whether the system and its clients work; it also builds them, which can take minutes")
	run := swarm.Run{Schedule: calmSchedule, About: "no faults"}
	run.Schedule.Seed = s.Seed
	o := s.execute(ctx, run.Schedule)
	switch {
	case o.err != nil:
		return o.err
	case o.Interrupted:
		return errors.New("the hunt ended during its first run, which has no faults; if the system needs so long to build and start, give more time with --for")
	case o.Verdict != verdict.Pass && o.Failure != safety:
		return fmt.Errorf("the system does not work without faults: %s; see %s", o.Reason, o.Dir)
	}
	var exclusive string
	if s.space, exclusive, err = s.Space(o.Result); err != nil {
		return err
	}
	if exclusive != "" && s.lanes > 1 {
		s.lanes, s.summary.Parallel = 1, 1
		s.space.Gaps = append(s.space.Gaps, swarm.Gap{What: "several runs at a time", Why: exclusive})
	}
	if err := s.readCode(ctx, o.Dir); err != nil {
		s.space.Gaps = append(s.space.Gaps, swarm.Gap{What: codeGap, Why: humanize.OneLine(err)})
	}
	s.calm = o.Took
	s.summary.describe(s.space, o.Result)
	s.count(run, o)
	s.open()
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
func (s *state) step(ctx context.Context, lane int) bool {
	finding, run, ok := s.next(ctx, lane)
	switch {
	case finding != nil:
		s.examine(ctx, finding)
	case ok:
		s.count(run, s.execute(ctx, run.Schedule))
		if heavy(run) {
			s.mu.Lock()
			s.heavy--
			s.mu.Unlock()
		}
	}
	return ok
}

// outcome is the result of one run.
type outcome struct {
	verdict.Result
	err    error  // why there is no verdict
	busy   bool   // clients waited too long, but the machine was overloaded
	parent string // contains the schedule and the run directory
}

const scheduleFile = "schedule.txt"

func (s *state) execute(ctx context.Context, run schedule.Schedule) (o outcome) {
	s.mu.Lock()
	s.named++
	o.parent = filepath.Join(s.Dir, "runs", fmt.Sprintf("%04d", s.named))
	s.mu.Unlock()
	file := filepath.Join(o.parent, scheduleFile)
	if o.err = os.MkdirAll(o.parent, 0o755); o.err == nil {
		o.err = os.WriteFile(file, []byte(run.String()), 0o644)
	}
	if o.err == nil {
		o.Result, o.err = s.Execute(ctx, file, o.parent, s.faultTime(ctx))
	}
	o.busy = o.Verdict == verdict.Fail && o.Failure != safety && o.Backend != "virtual" && s.Overloaded()
	if ctx.Err() != nil && o.Verdict != verdict.Fail && o.Verdict != verdict.Pass {
		o.Interrupted, o.err = true, nil
	}
	return o
}

// faultTimeMax ends a run whose faults take much longer than planned, so that the hunt tries other kinds of runs.
const faultTimeMax = 50 * time.Second

// faultTime returns the time in which the faults of a new run must begin. A run in virtual time has no limit, because it must repeat exactly.
func (s *state) faultTime(ctx context.Context) time.Duration {
	if s.space == nil || s.space.Virtual {
		return 0
	}
	deadline, _ := ctx.Deadline()
	return max(shortest, min(faultTimeMax+s.space.Extension, time.Until(deadline)-2*s.calm))
}

// discard removes the files of a run. A run leaves some MB, and a long hunt has thousands.
func (s *state) discard(o outcome) {
	if err := os.RemoveAll(o.parent); err != nil {
		s.Say("not removed: " + humanize.OneLine(err))
	}
}

// brokenMax is the number of runs in a row without a verdict after which a hunt gives up.
const brokenMax = 6

// count adds a run to the summary, and prints it.
func (s *state) count(run swarm.Run, o outcome) {
	signals := readSignals(o.Result)
	s.mu.Lock()
	defer s.mu.Unlock()
	novel := s.reached.add(signals)
	if s.restarts.add(o.Result); s.restarts.count > 0 && !s.space.Virtual {
		s.space.Restart = s.restarts.mean()
	}
	v := s.violation(o)
	word, keep := s.summary.add(run, o, v != nil)
	line := fmt.Sprintf("%6s  %-11s %-52s %8s operations  %3d new", time.Since(s.began).Round(time.Second), word, run.About, humanize.Thousands(o.Counts.Operations), novel)
	if v != nil {
		var about string
		about, keep = s.found(run, o, *v)
		line += "\n        " + about
	} else if keep { // the first run that had no verdict for this reason
		line += "\n        " + shortened(s.summary.Undecided[len(s.summary.Undecided)-1].Reason, lineMax)
	}
	s.Say(line)
	if !keep {
		s.discard(o)
	}
	s.learn(run, o)
	if s.broken++; o.err == nil && o.Verdict != verdict.Environment {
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
