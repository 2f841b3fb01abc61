// Package batch executes many runs, and shows them in one table and one JUnit file:
//
//	b := batch.Batch{Requests: []batch.Request{batch.Of(inContainers), batch.Of(inVirtualTime)}, Parallel: 2, Execute: execute}
//	table := b.Run(ctx)
//	table.Print(stdout)
//	err := table.Write(out)
//
// Each request has its own plan, so the runs of a batch can differ in scenario, system, workload and backend. The rows have the
// order of the requests, however many runs execute at a time.
//
// Other work lengthens what a run in real time measures. So a batch first builds all programs, then executes the runs in real time, and
// only then those that compute all the time.
package batch

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"sync"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/page/report"
)

// Batch is a list of runs.
type Batch struct {
	Requests []Request
	Parallel int // number of runs at a time

	// Build, if set, compiles the programs of a plan ahead of its runs.
	Build func(context.Context, *launch.Plan)
	// Execute performs one run, and sets the result of its row. It may change the plan of the row, which is a copy.
	Execute func(ctx context.Context, row *Row) error
	// Postpone, if set, gets each row whose run an overloaded machine has left without a verdict. The batch repeats that run once, by
	// itself, and only the second run counts.
	Postpone func(Row)
	// Enough, if set, gets each row when its run has ended, one at a time. After it has returned true, no further run starts.
	Enough func(Row) bool
}

// Row is a request with its result.
type Row struct {
	Request
	chaos.Result
	Simulated *Simulation // nil unless the simulator has run

	Tried   bool          // false if an interrupt has prevented the run
	Err     error         // of Execute
	Elapsed time.Duration // in real time, with the build and the checks
	IsBrief bool          // the run was in a pod, which returns only the verdict and its reason
	Output  string        // what the run printed, if it has no directory for its LogFile
	Columns Columns       // set if the rows of its batch were printed when their runs ended

	story  report.Story // of a failed run of a cluster
	routes routes       // of a run of the suite
}

// NotRun returns the row of a request before its run. Its verdict keeps an interrupted table from saying PASS.
func NotRun(r Request) Row {
	row := Row{Request: r}
	row.Verdict = chaos.Unknown
	row.Reason = "not run"
	row.Seed = r.seed()
	if r.Skipped != "" {
		row.Verdict = chaos.Nothing
		row.Reason = r.Skipped
	}
	return row
}

// CouldNotStart reports whether an error has ended the run before it had a directory.
func (r Row) CouldNotStart() bool { return r.Err != nil && r.Dir == "" }

// wasOverloaded reports whether the run has no verdict on the system, and has measured an overload of the machine.
func (r Row) wasOverloaded() bool {
	isInconclusive := r.Verdict == chaos.Unknown || r.Verdict == chaos.Environment
	return isInconclusive && !r.Interrupted && !r.Overload.IsZero()
}

// Run returns a row for each request, except for those that were not needed: the requests after Enough, and the further tries of
// a plan that could not start. A run that could not start has the verdict ENVIRONMENT.
func (b Batch) Run(ctx context.Context) Table {
	e := &execution{Batch: b, rows: make(Table, len(b.Requests))}
	e.needs = needs{enough: b.Enough, unstartable: map[*launch.Plan]bool{}}

	var usual, computing, last []int
	for i, request := range b.Requests {
		switch {
		case request.WaitsForEarlier || len(last) > 0:
			last = append(last, i)
		case request.OwnCore:
			computing = append(computing, i)
		default:
			usual = append(usual, i)
		}
	}

	e.buildAhead(ctx, usual)
	e.runLane(ctx, usual, max(1, b.Parallel))
	e.repeatOverloaded(ctx)
	e.runLane(ctx, computing, max(2, runtime.GOMAXPROCS(0)))
	e.runLane(ctx, last, 1)

	return slices.DeleteFunc(e.rows, func(row Row) bool { return row.Verdict == "" })
}

// execution is the state of one call of Run.
type execution struct {
	Batch
	rows  Table
	needs needs
}

// buildAhead builds each system for each of its backends, if that could otherwise happen beside or after one of the `usual` runs in real
// time. With a single system and backend, the first runs all wait for the same build.
func (e *execution) buildAhead(ctx context.Context, usual []int) {
	type build struct{ subject, where string }
	var plans []*launch.Plan
	isListed := map[build]bool{}
	for _, r := range e.Requests {
		if r.Skipped == "" && r.SimulatorSeeds == 0 && !isListed[build{r.Subject, r.Where}] {
			isListed[build{r.Subject, r.Where}] = true
			plans = append(plans, r.Plan)
		}
	}

	hasRealTime := slices.ContainsFunc(usual, func(i int) bool { return !e.Requests[i].Plan.Virtual() })
	if e.Build == nil || !hasRealTime || len(plans) < 2 {
		return
	}
	for _, p := range plans {
		e.Build(ctx, p)
	}
}

// runLane executes some requests, `parallel` at a time, and waits for their ends.
func (e *execution) runLane(ctx context.Context, indexes []int, parallel int) {
	var running sync.WaitGroup
	defer running.Wait()

	slots := make(chan struct{}, parallel)
	for _, i := range indexes {
		request := e.Requests[i]
		slots <- struct{}{}
		release := func() { <-slots }

		if !e.needs.has(request) {
			release()
			continue
		}
		e.rows[i] = NotRun(request)
		if ctx.Err() != nil || request.Skipped != "" {
			release()
			continue
		}

		running.Go(func() {
			defer release()
			row := &e.rows[i]
			e.perform(ctx, row)
			if e.isPostponed(*row) {
				e.Postpone(*row)
			} else {
				e.needs.note(request, *row)
			}
		})
	}
}

func (e *execution) isPostponed(row Row) bool {
	return e.Postpone != nil && !row.OwnCore && !row.WaitsForEarlier && row.wasOverloaded()
}

// repeatOverloaded executes each postponed row again, one at a time. If no further run may start, the first result stands.
func (e *execution) repeatOverloaded(ctx context.Context) {
	for i, first := range e.rows {
		if !e.isPostponed(first) {
			continue
		}

		request := e.Requests[i]
		if ctx.Err() == nil && e.needs.has(request) {
			row := &e.rows[i]
			*row = NotRun(request)
			e.perform(ctx, row)
			row.Warnings = append(row.Warnings, "repeated by itself, because the machine was overloaded during the first run, "+first.Dir)
		}
		e.needs.note(request, e.rows[i])
	}
}

func (b Batch) perform(ctx context.Context, row *Row) {
	began := time.Now()
	row.Tried = true
	row.Err = row.TakePlan()
	hasPlan := row.Err == nil
	seed := row.seed()
	if hasPlan {
		row.Seed = seed
		row.Err = b.Execute(ctx, row)
	}
	row.Elapsed = time.Since(began)

	if row.CouldNotStart() {
		row.Verdict = chaos.Environment
		row.Reason = humanize.OneLine(row.Err)
	}
	if row.CouldNotStart() && hasPlan {
		row.Again = row.Plan.Invocation().Command()
	}
	row.Seed = cmp.Or(row.Seed, seed)
	row.Verdict = cmp.Or(row.Verdict, chaos.Unknown)
	row.story = summary.StoryOfRun(row.Result, failure.Of(row.Result))
	row.Opened = nil // the batch keeps all its rows
	if row.InSuite && row.Dir != "" {
		row.routes = readRoutes(row.Dir)
	}
}

// needs decides which requests must still run.
type needs struct {
	mu          sync.Mutex
	enough      func(Row) bool
	isOver      bool
	unstartable map[*launch.Plan]bool
}

func (n *needs) has(r Request) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.isOver && !(r.Try > 0 && n.unstartable[r.Plan])
}

func (n *needs) note(r Request, ended Row) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if ended.CouldNotStart() {
		n.unstartable[r.Plan] = true
	}
	if n.enough != nil && n.enough(ended) {
		n.isOver = true
	}
}
