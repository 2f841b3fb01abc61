package loadgen

import (
	"context"
	"time"

	"raftlab/harness/workload"
	"raftlab/internal/backend/errands"
	"raftlab/internal/history/calls"
	"raftlab/internal/sleep"
	"raftlab/linearizability"
)

type (
	errand     = errands.Errand[linearizability.Operation]
	errandDesk = errands.Desk[linearizability.Operation]
)

// Direct makes the clients execute only the errands of a desk, until it closes. Direct returns the number of clients. It is for the
// lab's own faults.
func (l *Load) Direct(desk *errandDesk) int {
	desk.Busy = l.inBackground
	l.desk.Store(desk)
	return l.config.Clients
}

// runErrands returns when the desk of the load has closed.
func (w *worker) runErrands(ctx context.Context) error {
	for w.desk != w.load.desk.Load() {
		w.desk = w.load.desk.Load()
		for {
			e := w.desk.Await(w.load.stopping, w.id)
			if e == nil {
				break
			}

			op, err := w.runErrand(ctx, e)
			e.Result.Store(&op)
			if err != nil {
				return err
			}
		}

		// All clients leave the desk together, so each takes a random place in the interval.
		interval := w.load.config.interval(w.load.config.Rate)
		sleep.For(w.load.stopping, time.Duration(w.rand.Float64()*float64(interval)))
	}
	return nil
}

func (w *worker) runErrand(ctx context.Context, e *errand) (linearizability.Operation, error) {
	op, ok := w.operationFor(e)
	if !ok {
		return linearizability.Operation{}, nil
	}

	timeout := w.load.config.Timeout
	if e.Patient {
		timeout *= errands.Patience
	}
	w.node = e.Node
	return w.executeWithin(ctx, op, e.Node, timeout)
}

// fitsErrand reports whether a client may execute a function for an errand.
func fitsErrand(e *errand, function linearizability.Kind) bool {
	switch function {
	case linearizability.Get, workload.Read, workload.Watch, calls.Query, calls.QueryStale:
		return !e.Write
	case linearizability.CAS, linearizability.Delete:
		return !e.Write || e.MayChangeNothing
	}
	return true
}

// drawsMax limits the search for a write. In the workload registers, one search of 40,000 ends without one.
const drawsMax = 30

func (w *worker) operationFor(e *errand) (linearizability.Operation, bool) {
	generator := w.load.config.Generator
	if application, ok := generator.(Application); ok {
		generator = application.ForErrands()
	}

	if e.ReadOf != nil {
		rereader, ok := generator.(workload.Rereader)
		if !ok {
			return linearizability.Operation{}, false
		}
		return rereader.ReadFirst(*e.ReadOf)
	}

	for range drawsMax {
		op, ok := generator.Next(w.rand, w.id)
		if !ok || fitsErrand(e, op.Kind) {
			return op, ok
		}
		op.Client = w.id
		op.Outcome = linearizability.Failed // the client does not send it
		generator.Observe(op)
	}
	return linearizability.Operation{}, false
}
