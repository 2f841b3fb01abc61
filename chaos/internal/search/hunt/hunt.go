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

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/search/known"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/schedule"
	"raftlab/chaos/verdict"
)

// Hunt describes a search. All fields except ExecuteAs, Packages, Replay, Runs, CPU, UntilFail and Application are required.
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

	Application
}

// Application has what only the hunt of an application needs. Unseen and Guided are required.
type Application struct {
	// Unseen is the list before the first run. A hunt that ends during this run reports it as not tried.
	Unseen *swarm.List
	// Guided is like Hunt.Execute, but the copy asks `guide` for more. It begins with the baseline in Hunt.Dir, if there is one.
	Guided func(ctx context.Context, file, out string, guide application.Guide) (verdict.Result, error)
	// Room returns how many copies fit this machine at most, and why no more do. The hunt asks after the first run, and then ignores Parallel.
	Room func() (copies int, why string)
	// Busy returns the share of the cores that has been busy of late. With Room, a further copy starts only while cores are idle.
	Busy func(span time.Duration) float64
	// Status shows the line of progress in a terminal. Without it, the hunt says this line after a silence.
	Status func(line string)

	Folder  string // the value of --system
	Until   Until
	Shard   Shard
	Known   []known.Finding
	Earlier []string // the folders of earlier hunts
}

// state is a hunt in progress.
type state struct {
	Hunt
	space    *swarm.Space
	drawing  *drawing // of a cluster, after the first run
	listing  *listing // of an application, after the first run
	progress *progress
	code     []function
	began    time.Time
	end      context.CancelFunc
	real     chan struct{} // has an element while a worker uses Replay
	oneCopy  bool          // a second copy of the system cannot run on this machine
	// machine has Parallel shares. A run takes one, or all of them if it must be alone.
	machine *semaphore.Weighted

	mu      sync.Mutex
	summary Summary
	found   findingSet // from which publish makes the findings of the summary
	reached signals    // by any run

	drawn   int // number of runs that the search has begun
	named   int // number of directories of runs
	broken  int // number of the latest runs that had no verdict
	workers int // number of runs that may execute at a time
	working int // number of workers that have not ended

	longestSearch time.Duration // of the drawn runs, in real time

	examining []*Variant // by a worker, now
}

// calmSchedule is the first run. It builds what the other runs need, and shows whether the system and its client work at all.
var calmSchedule = schedule.Schedule{End: time.Second}

// Run searches until the deadline or the end of ctx, and writes the summary. It returns an error if the search could not begin.
func (h Hunt) Run(ctx context.Context) (Summary, error) {
	s := &state{Hunt: h, began: time.Now(), reached: signals{}, real: make(chan struct{}, 1)}
	s.summary.Seed = h.Seed
	s.setWorkers(h.Parallel)
	s.progress = startProgress(h)
	defer s.progress.stop()
	s.Say = s.progress.say

	searching, end := context.WithDeadline(ctx, h.Deadline.Add(-closingTime(time.Until(h.Deadline))))
	defer end()
	s.end = end
	err := s.begin(searching)
	if err != nil && len(s.summary.Findings) == 0 {
		return s.summary, err
	}

	switch {
	case err != nil:
	case s.listing != nil:
		s.listing.search(searching)
	default:
		s.search(searching)
		s.merge()
	}

	summary := s.concluded(ctx.Err() != nil)
	return summary, errors.Join(err, summary.Write(h.Dir))
}

// search returns when all workers have ended.
func (s *state) search(ctx context.Context) {
	var workers sync.WaitGroup
	s.working = s.Parallel
	for range s.Parallel {
		workers.Go(func() {
			for ctx.Err() == nil && s.work(ctx) {
			}
		})
	}
	workers.Wait()
}

// setWorkers sets the number of runs at a time. No run may execute now.
func (s *state) setWorkers(n int) {
	s.Parallel = n
	s.workers = n
	s.summary.Parallel = n
	s.machine = semaphore.NewWeighted(int64(n))
}

// concluded returns the summary of the hunt so far.
func (s *state) concluded(interrupted bool) Summary {
	summary := s.summary
	summary.Findings = slices.Clone(s.summary.Findings)
	if summary.Table == nil {
		summary.Findings = findingsOf(&s.found)
	}
	summary.Interrupted = interrupted
	summary.Took = time.Since(s.began)

	summary.Signals = len(s.reached)
	summary.Unreached = s.reached.unreached()
	summary.Code = codeOf(s.code, s.reached)

	hadRunsLeft := s.Runs == 0 || summary.ended() <= s.Runs
	summary.Pace.OutOfTime = hadRunsLeft && !interrupted && !summary.GaveUp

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
	run := calmSchedule
	run.Seed = s.Seed
	first := outcome{run: run, about: "no faults"}
	if s.Unseen != nil {
		first.run.Load = s.Unseen.Load() // its baseline must fit the load of the list
		first.guide = s.passOnAdvice
	}
	o := s.execute(ctx, first)

	wrong := len(o.failure.Of(verdict.Safety)) > 0
	cut := o.Interrupted && len(o.failure) == 0
	switch {
	case wrong: // a finding, and the search may show others
	case o.err != nil:
		return o.err
	case cut && s.Unseen != nil:
		return s.endUnseen(o)
	case cut:
		return errors.New("the hunt ended during its first run, which has no faults; " +
			"if the system needs so long to build and start, give more time with --for")
	case o.Verdict != verdict.Pass:
		return fmt.Errorf("the system does not work without faults: %s; see %s", o.Reason, o.Dir)
	}

	space, exclusive, err := s.Space(o.Result)
	if err != nil && wrong && s.Unseen != nil {
		return errors.Join(err, s.endUnseen(o))
	}
	if err != nil {
		if wrong {
			s.space = &swarm.Space{}
			s.summary.describe(s.space, o.Result)
			s.count(o)
		}
		return err
	}
	s.space = space
	s.weigh(o)

	atATime := s.fitWorkers(exclusive)
	s.summary.describe(s.space, o.Result)
	uncovered := s.readCode(ctx, o.Dir)
	if space.List != nil {
		s.listing, err = newListing(s, o)
		s.tell("at most " + atATime)
		return err
	}

	if uncovered != nil {
		s.summary.Gaps = append(s.summary.Gaps, swarm.Gap{What: codeGap, Why: humanize.OneLine(uncovered)})
	}
	s.drawing = newDrawing(s, o)
	s.drawing.add(o)
	s.count(o)
	s.Say(fmt.Sprintf("drawing from %s of faults; %s", humanize.Count(len(s.summary.Faults), "type"), atATime))
	return nil
}

// passOnAdvice is the guide of an application's first run.
func (s *state) passOnAdvice(r application.Report) application.Order {
	if r.Advice != "" {
		s.event(r.Advice)
	}
	return application.Order{}
}

// endUnseen ends the hunt of an application whose first run has given it no list.
func (s *state) endUnseen(first *outcome) (err error) {
	s.space = &swarm.Space{List: s.Unseen}
	s.summary.describe(s.space, verdict.Result{Summary: first.Summary})
	s.listing, err = newListing(s, first)
	s.end()
	return err
}

// fitWorkers decides how many runs execute at a time, and says so. See Hunt.Space for `exclusive`.
func (s *state) fitWorkers(exclusive string) string {
	why := ""
	if s.Room != nil {
		var runs int
		runs, why = s.Room()
		s.setWorkers(runs)
	}
	if exclusive != "" && s.workers > 1 {
		s.setWorkers(1)
		s.space.Gaps = append(s.space.Gaps, swarm.Gap{What: "several runs at a time", Why: exclusive})
		why = exclusive
	}

	s.oneCopy = exclusive != "" || why != "" && s.workers == 1

	text := humanize.Count(s.workers, "run") + " at a time"
	if why != "" {
		text += ", because " + why
	}
	return text
}

const codeGap = "a list of unreached code"

// readCode reads the source at the start of the hunt, because the user may edit it later.
func (s *state) readCode(ctx context.Context, run string) error {
	if s.Packages == nil {
		return errors.New("needs a program in Go, and --backend virtual --cover")
	}

	dirs, err := s.Packages(ctx)
	if err != nil {
		return err
	}
	s.code, err = readFunctions(run, dirs)
	return err
}

// work does one stage of the examination of a variant, or executes a new run. It returns false if this worker has nothing more to do.
func (s *state) work(ctx context.Context) bool {
	variant, run, ok := s.next(ctx)
	switch {
	case variant != nil:
		s.examine(ctx, variant)
	case ok:
		o := s.execute(ctx, outcome{run: run.Schedule, about: run.About, model: s.modelFor(run.Schedule)})
		s.count(o)
		s.retryExcused(ctx, o)
	}
	return ok
}

// next returns the next work of a worker: a variant, or else a new run.
func (s *state) next(ctx context.Context) (*Variant, swarm.Run, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	searchEnded := s.countReached() || s.cpuSpent()
	variant := s.nextToExamine(searchEnded)

	// The machine may have turned out to be too small. A surplus worker still examines, because the others may be in long runs.
	isSurplus := s.working > s.workers
	if variant == nil && !searchEnded && !isSurplus {
		if run, fits := s.drawing.next(timeLeft(ctx)); fits {
			s.drawn++
			return nil, run, true
		}
		variant = s.nextToExamine(true)
	}

	if variant == nil {
		s.working--
		return nil, swarm.Run{}, false
	}
	s.examining = append(s.examining, variant)
	return variant, swarm.Run{}, true
}

func (s *state) countReached() bool { return s.Runs > 0 && s.drawn >= s.Runs }

func (s *state) cpuSpent() bool { return s.CPU > 0 && s.summary.CPU.spent() >= s.CPU }

func timeLeft(ctx context.Context) time.Duration {
	deadline, _ := ctx.Deadline()
	return time.Until(deadline)
}

// brokenMax is the number of runs in a row without a verdict after which a hunt gives up.
const brokenMax = 6

// indent begins a line that belongs to the line of a run.
const indent = "        "

// count adds a run of the search to the summary, and prints it.
func (s *state) count(o *outcome) {
	signals := readSignals(o.Result)

	s.mu.Lock()
	defer s.mu.Unlock()
	maps.Copy(s.reached, signals)
	undecided := len(s.summary.Undecided)
	word := s.summary.add(o)

	at := time.Since(s.began).Round(time.Second)
	lines := []string{fmt.Sprintf("%6s  %-11s %-52s %8s operations", at, word, o.about, humanize.Thousands(o.Counts.Operations))}
	if len(s.summary.Undecided) > undecided && len(o.failure) == 0 { // the first run that had no verdict for this reason
		lines = append(lines, humanize.Shorten(s.summary.Undecided[len(s.summary.Undecided)-1].Reason, lineMax))
	}
	lines = append(lines, s.file(o, o.failure, nil)...)
	s.Say(strings.Join(lines, "\n"+indent))
	s.release(o)

	if word != stopped {
		s.adaptToMachine(o)
	}
}

// adaptToMachine lowers the number of workers, or ends the hunt, if the machine cannot execute the runs. The caller holds s.mu.
func (s *state) adaptToMachine(o *outcome) {
	if o.err != nil || o.Verdict == verdict.Environment {
		s.noteBroken()
		return
	}

	s.broken = 0
	if o.busy && s.workers > (s.Parallel+1)/2 {
		s.workers--
		s.Say("the machine is overloaded; from now on, " + humanize.Count(s.workers, "run") + " at a time")
	}
}

// noteBroken counts a run that could not be executed. The caller holds s.mu.
func (s *state) noteBroken() {
	s.broken++
	switch {
	case s.broken >= brokenMax:
		s.summary.GaveUp = true
		s.end()
	case s.broken == brokenMax/2 && s.workers > 1:
		s.workers = 1
		s.Say("several runs could not be executed; from now on, one run at a time")
	}
}
