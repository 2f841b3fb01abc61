package run

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/records"
	"raftlab/chaos/internal/run/dead"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/harness/polling"
	"raftlab/internal/sets"
	"raftlab/internal/virtual/machine"
)

// isInterrupted reports whether the run was ended from outside, and not by a backend that cannot continue or has blocked a connection.
func isInterrupted(ctx context.Context) bool {
	cause := context.Cause(ctx)
	return cause != nil && !errors.Is(cause, machine.ErrAborted) && !errors.Is(cause, control.ErrOption)
}

// finish stops the load and the monitor, closes the cluster, and completes the record, even if the run was interrupted. The parameter
// `failed` is the error that ended the run, or nil.
func (p *run) finish(ctx context.Context, failed error) error {
	r := &p.record
	r.Interrupted = r.Interrupted || isInterrupted(ctx)
	if clients, ok := harness.Capability[interface{ Err() error }](p.System); ok {
		// A client program that was still starting when the user interrupted the run may work.
		err := clients.Err()
		mayWork := (r.Interrupted || ctx.Err() != nil) && errors.Is(err, harness.ErrStarting)
		question, isQuestion := errors.AsType[control.Question](err)
		if isQuestion {
			r.Question = &question
		}

		isForJudge := isQuestion && failed == nil
		if err != nil && !mayWork && !isForJudge {
			failed = err
			r.Interrupted = false
			r.Obstacle = record.ClientProgram
			if errors.Is(err, control.ErrOption) {
				r.Obstacle = record.WrongDescription
			}
		}
	}
	if err := p.confinement.end(ctx); err != nil {
		r.Failed.Blocked = failed == nil && errors.Is(err, control.ErrOption)
		failed = err
		r.Interrupted = false
		if errors.Is(err, control.ErrOption) {
			r.Obstacle = record.WrongDescription
		}
	}
	exact, isExact := p.Cluster.(control.Exact)
	isBroken := isExact && exact.Broken() != nil
	if isBroken {
		failed = exact.Broken()
		r.Interrupted = false
		r.Obstacle = ""
	}
	if errors.As(failed, new(machine.LostNode)) {
		r.Obstacle = record.LostNode
	}
	if halt, ok := errors.AsType[machine.Halt](failed); ok {
		r.Interrupted = !halt.Endless
		r.Halt = &record.Halt{Loop: halt.Loop, Computed: halt.Computed, Endless: halt.Endless}
		if p.load != nil { // there is a history to judge
			r.Halt.At = halt.At.Sub(p.zero)
			failed = nil
		}
	}

	hasNodes := p.Cluster != nil && !isApplication(p.System)
	if failed != nil && hasNodes && !isBroken && !r.Interrupted {
		failed = dead.Before(ctx, p.Cluster, failed)
	}

	labHasWorked := ctx.Err() == nil && !isBroken && r.Obstacle == "" && r.Halt == nil
	if failed != nil && labHasWorked && !isApplication(p.System) {
		r.Failed.OfNodes = !refused(failed) && !p.isDeclaredExit(failed)
	}

	r.ClientEnds = p.clientEnds()

	ctx, cancel := p.untilDeadline(ctx)
	defer cancel()
	r.Ends = p.exits.Record(ctx)
	p.subject.stop(ctx)
	if p.load != nil {
		p.stopLoad()
	}
	if p.front != nil {
		p.front.Close(ctx)
	}
	if p.endAnnounce != nil {
		p.endAnnounce()
	}
	if p.monitor != nil {
		r.Observed = p.monitor.Stop()
	}

	if p.Cluster != nil {
		unremoved := p.removeKeys(ctx)
		uncollected := inTime(ctx, func(ctx context.Context) error { return control.CollectLogs(ctx, p.Dir, p.Cluster) })
		r.Failed.NodeLogs = humanize.Error(errors.Join(uncollected, p.writeLogTimes()))
		p.noteFullDisk(uncollected)
		r.Logged = control.Logged(p.Cluster)
		r.Closed = p.close(ctx)
		if unremoved != nil {
			p.say("%v", unremoved)
			r.Closed.Left = append(r.Closed.Left, "the keys "+p.keyPrefix()+"*")
		}
		r.Unit = fault.DropUnit(p.Cluster)
	} else {
		r.Logged = records.Logged(p.Dir.Dir()) // a backend whose start fails leaves only the logs
	}

	unrecorded := p.active.unwritten // errors while writing the files of the run
	if p.recorder != nil {
		unrecorded = errors.Join(unrecorded, p.recorder.Close())
		r.Written = p.recorder.Counts()
		r.Work = p.traffic.Work(p.zero)
	}
	if p.journal != nil {
		unrecorded = errors.Join(unrecorded, p.journal.Close())
	}
	if p.samples != nil {
		unrecorded = errors.Join(unrecorded, p.samples.Close())
	}

	r.Failed.Run = humanize.Error(failed)
	r.Failed.Files = humanize.Error(unrecorded)
	p.noteFullDisk(unrecorded)
	r.Failed.Slow = p.active.tooSlow
	r.Failed.Disk = p.active.brokenDisk
	p.describe()
	return failed
}

var errFullDisk = errors.New("the output disk is full; free some space, or choose another directory with --out")

func isFullDisk(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// noteFullDisk takes an error with which the lab has failed to write a file of the run.
func (p *run) noteFullDisk(err error) {
	if isFullDisk(err) {
		p.record.Failed.Full = errFullDisk.Error()
	}
}

// clientEnds returns the value for Record.ClientEnds.
func (p *run) clientEnds() string {
	program, isProgram := harness.Capability[interface{ Ended() (int, error) }](p.System)
	if !isProgram || p.record.Halt != nil { // a halt ends the client too
		return ""
	}

	times, last := program.Ended()
	if times == 0 {
		return ""
	}
	return fmt.Sprintf("%s; last error: %s", humanize.Count(times, "time"), humanize.OneLine(last))
}

// describe adds to the record what the lab knows about the test: its options, its cluster and its limits.
func (p *run) describe() {
	r := &p.record
	r.Took = time.Since(p.began)
	r.Started = p.Began.UTC().Truncate(time.Second)
	r.Scenario = p.Scenario
	r.System = p.System.Name()
	r.About = p.About
	r.Limits = p.Limits
	r.Commands = p.commands.Record()
	r.Addresses = map[string]string{}
	r.Digest, _ = record.Digest(p.Dir.Dir()) // the check "records" reports an unreadable history

	r.Verdict = verdict.Unknown
	r.ExitCode = verdict.ExitUnknown
	r.Reason = "the run has not been checked yet"

	r.Seed = p.Schedule.Seed
	r.Schedule = strings.Split(strings.TrimSpace(p.Schedule.String()), "\n")
	for _, event := range p.Schedule.Events {
		r.Planned = append(r.Planned, event.String())
	}

	p.describeRules(r)
	if p.Cluster != nil {
		p.describeCluster()
	}
}

// describeRules adds what the judge must know to apply its checks. It is safe to call during the run.
func (p *run) describeRules(r *record.Record) {
	r.Workload = p.Workload
	r.WorkloadName = p.Workload.Name
	r.Emulated = !isApplication(p.System) && loadgen.Emulates(p.System, p.Workload)
	r.Level = p.Workload.Level
	r.Model = p.Workload.Promise
	r.Functions = p.clients.Functions
	r.Declared = p.declaredFunctions()
	r.Interval = p.interval()
	r.OperationTimeout = p.OperationTimeout
	for i := p.AtLeader; i < p.Clients; i++ {
		if loadgen.FailsOver(i, p.Clients) {
			r.TryAll = append(r.TryAll, i)
		}
	}

	r.NoMonitor = unsupported(p.noMonitor)
	r.NoState = unsupported(polling.ReportsState(p.System))
	r.HasFailover = p.pace.declared.Election > 0
	r.Election = p.pace.now().Election
	r.Unmeasured = p.pace.now().Election == 0 && p.Bounds.Leader == 0 && p.Bounds.Client == 0
	r.FirstElection = p.pace.firstElection
	r.SlowStart = p.pace.slowStart()
	r.Tolerated = p.tolerated()
	if s, ok := p.System.(control.Guarantor); ok { // not unwrapped, because other clients do not mark their failures
		r.Guarantees = s.Guarantees()
	}
	r.Members = p.commands.Roster().Record()
	r.Autopilot = p.Autopilot
	r.Harmless, _ = p.harmlessLines() // checkOptions has reported the error
	r.NoFailover = p.pace.declared.NoFailover
	if p.Cluster != nil {
		r.Nodes = control.Names(p.Cluster)
		r.Services = control.Services(p.Cluster)
		r.Bounds = p.bounds()
		r.Recovery = p.pace.declared.Recovery
	}
}

func (p *run) describeCluster() {
	r := &p.record
	r.Backend = p.Cluster.Backend()
	for _, node := range p.Cluster.Nodes() {
		r.Addresses[node.Name] = node.Address
	}

	if c, ok := p.Cluster.(control.Lenient); ok {
		r.Limits = sets.Union(r.Limits, c.Limits())
	}
	if c, ok := p.Cluster.(control.Exact); ok {
		r.Fingerprint = c.Fingerprint()
	}
	if c, ok := p.Cluster.(control.Timed); ok {
		r.Speed = new(c.Speed())
	}
	if c, ok := p.Cluster.(control.Forwarder); ok && p.recorder != nil {
		r.Interruptions = c.Interruptions(time.Now().Add(-p.recorder.Now()))
	}
}

// unsupported returns the reason in an error that wraps harness.ErrUnsupported, or an empty string for nil.
func unsupported(err error) string {
	return strings.TrimPrefix(humanize.Error(err), harness.ErrUnsupported.Error()+": ")
}

// untilDeadline returns a context that ignores the end of ctx, but ends shortly before Test.Deadline.
func (t Test) untilDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx = context.WithoutCancel(ctx)
	if t.Deadline.IsZero() {
		return context.WithCancel(ctx)
	}
	return context.WithDeadlineCause(ctx, t.Deadline.Add(-reportTime), errNoTimeLeft)
}

var errNoTimeLeft = errors.New("no time was left before the test's deadline")

// inTime runs one step of the clean-up. If ctx has a deadline, inTime waits for the step at most half of the remaining time, so that
// the next steps have time too. The step then continues in the background, because some backends ignore the end of their context.
func inTime(ctx context.Context, step func(context.Context) error) error {
	deadline, limited := ctx.Deadline()
	if !limited {
		return step(ctx)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, time.Until(deadline)/2, errNoTimeLeft)
	defer cancel()

	done := make(chan error, 1)
	go func() {
		defer func() {
			if p := recover(); p != nil {
				done <- fmt.Errorf("panic: %v", p)
			}
		}()
		done <- step(ctx)
	}()

	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// stopLoad stops the clients. If the load has ended with an error, stopLoad records this error.
func (p *run) stopLoad() {
	if err := p.load.Stop(); err != nil {
		p.record.Failed.Load = humanize.Error(err)
		p.noteFullDisk(err)
	}
}

func closeCluster(ctx context.Context, c harness.Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	return c.Close(ctx)
}

// close closes the cluster, and searches for remaining processes and containers.
func (p *run) close(ctx context.Context) *record.Closed {
	c := &record.Closed{Nodes: len(p.Cluster.Nodes())}
	if p.record.Application != nil {
		c.Nodes = 0 // it has services
	}

	defer p.waiting("the nodes to be removed", nil)()
	err := inTime(ctx, func(ctx context.Context) error { return closeCluster(ctx, p.Cluster) })
	if err != nil {
		p.active.blameLab(err, "removing the nodes")
		c.Error = "close: " + humanize.Error(err)
		return c
	}

	cluster, ok := p.Cluster.(control.Sweeper)
	if !ok {
		c.Unlisted = true
		return c
	}
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	c.Left, err = cluster.Leftovers(ctx)
	if err != nil {
		p.active.blameLab(err, "looking for leftover containers, processes and files")
		c.Error = humanize.Error(err)
	}
	return c
}
