package run

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/records"
	"raftlab/chaos/internal/run/clients"
	"raftlab/chaos/internal/run/inject"
	"raftlab/chaos/internal/run/live"
	"raftlab/chaos/internal/run/problems"
	"raftlab/harness"
	"raftlab/internal/harness/control"
)

const (
	closeTimeout = 60 * time.Second
	reportTime   = 5 * time.Second // time before Test.Deadline that is reserved for the report
)

// teardown is the last phase of a run. It stops every other part, and removes the cluster. It runs after an error or an interrupt too, so
// any part may not have started.
type teardown struct {
	test     *Test
	observer *live.Observer
	clients  *clients.Driver
	subject  subject
	injector *inject.Injector
	problems *problems.Log
	guard    *confinement
}

// finish ends the run, and completes its record. `failed` is the error that ended the run, or nil. The returned error may have a better cause.
func (d *teardown) finish(ctx context.Context, r *record.Record, failed error) (*Recorded, error) {
	o := d.observer
	failed = d.explain(ctx, r, failed)
	r.Failed.Run = humanize.Error(failed)
	r.ClientEnds = clientEnds(o.System, r.Halt)

	ctx, cancel := d.test.untilDeadline(ctx)
	defer cancel()
	r.Ends = o.Commands.Exits().Record(ctx)
	r.Application = d.subject.stop(ctx)
	d.clients.Stop()
	r.Failed.Load = humanize.Error(d.clients.Failed)
	if d.clients.Front != nil {
		d.clients.Front.Close(ctx)
	}
	r.Observed = o.StopMonitor()
	r.Usage = d.injector.Auditor.Usage
	r.Audits = d.injector.Auditor.Visits

	var uncollected error
	if o.Cluster != nil {
		unremoved := d.clients.RemoveKeys(ctx)
		uncollected = inTime(ctx, func(ctx context.Context) error { return control.CollectLogs(ctx, o.Dir, o.Cluster) })
		r.Failed.NodeLogs = humanize.Error(errors.Join(uncollected, writeLogTimes(o)))
		r.Logged = control.Logged(o.Cluster)
		r.Closed = d.close(ctx)
		if r.Application != nil {
			r.Closed.Nodes = 0 // it has services
		}
		if unremoved != nil {
			o.Console.Say("%v", unremoved)
			r.Closed.Left = append(r.Closed.Left, "the keys "+d.clients.KeyPrefix()+"*")
		}
	} else {
		r.Logged = records.Logged(o.Dir.Dir()) // a backend whose start fails leaves only the logs
	}

	d.injector.Close()
	if o.History != nil {
		d.problems.NoteUnwritten(o.Close())
		r.Written = o.History.Counts()
		r.Work = o.Work()
	}
	r.Failed.Files = humanize.Error(d.problems.Unwritten)
	r.Failed.Slow = d.problems.TooSlow
	r.Failed.Disk = d.problems.BrokenDisk
	if isFullDisk(errors.Join(d.clients.Failed, uncollected, d.problems.Unwritten)) {
		r.Failed.Full = errFullDisk.Error()
	}

	d.test.describe(r, o, d.clients)
	return &Recorded{record: r, observer: o}, failed
}

var errFullDisk = errors.New("the output disk is full; free some space, or choose another directory with --out")

func isFullDisk(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// writeLogTimes stores when the lines of the logs were written, if the backend knows it.
func writeLogTimes(o *live.Observer) (err error) {
	c, ok := o.Cluster.(interface {
		LogTimes(node string) ([]int, []time.Time)
	})
	if !ok || o.History == nil {
		return nil
	}

	for _, node := range control.Logged(o.Cluster) {
		offsets, times := c.LogTimes(node)
		err = errors.Join(err, records.WriteLogTimes(o.Dir, node, offsets, times, o.Zero))
	}
	return err
}

// close closes the cluster, and searches for remaining processes and containers.
func (d *teardown) close(ctx context.Context) *record.Closed {
	o := d.observer
	c := &record.Closed{Nodes: len(o.Nodes())}

	defer o.Console.Waiting(nil, "the nodes to be removed")()
	err := inTime(ctx, func(ctx context.Context) error { return closeCluster(ctx, o.Cluster) })
	if err != nil {
		d.problems.BlameLab(err, "removing the nodes")
		c.Error = "close: " + humanize.Error(err)
		return c
	}

	sweeper, ok := o.Cluster.(control.Sweeper)
	if !ok {
		c.Unlisted = true
		return c
	}
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	c.Left, err = sweeper.Leftovers(ctx)
	d.problems.BlameLab(err, "looking for leftover containers, processes and files")
	c.Error = humanize.Error(err)
	return c
}

func closeCluster(ctx context.Context, c harness.Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	return c.Close(ctx)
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
