package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// clockAgentTimeout is long, because a busy container engine takes seconds to start the agents that change the clocks.
const clockAgentTimeout = 30 * time.Second

// skewedClock implements the fault ClockSkew. Some systems have a clock of their own that the lab can set (harness.Clocker). For
// other systems, skewedClock changes the wall clock that their processes read.
type skewedClock struct{ Action }

func (s *skewedClock) Prepare(_ context.Context, i *Injection) error {
	if _, ok := clockOf(i.System); ok && !outlastsProcess(i.Cluster, i.order.Step) {
		s.Action = &changedClock{}
	} else {
		s.Action = &wallClock{by: map[string]time.Duration{}, used: map[string]control.ClockUse{}}
	}
	return nil
}

func checkSkew(f Fault) error {
	by := f.Duration("by")
	_, isRandom := f.Params["up-to"]

	switch {
	case by%time.Second != 0:
		return fmt.Errorf("by=%v must be whole seconds", by)
	case by != 0 && isRandom:
		return errors.New("set either by or up-to, not both")
	}
	return nil
}

func (s *skewedClock) Observe(ctx context.Context, i *Injection) error {
	return s.Action.(Observer).Observe(ctx, i)
}

func skewsClock(f Fault, s harness.System) ([]control.Ability, error) {
	if s == nil {
		return nil, nil
	}
	if _, ok := clockOf(s); ok {
		return nil, nil
	}
	if f.Duration("up-to") < time.Second {
		return nil, fmt.Errorf("%w: the clock of %s can be changed only by whole seconds; set up-to=1s or more",
			harness.ErrUnsupported, s.Name())
	}
	return []control.Ability{control.ChangeClocks}, nil
}

type wallClock struct {
	by   map[string]time.Duration
	used map[string]control.ClockUse
}

func (w *wallClock) Apply(ctx context.Context, i *Injection) error {
	for _, node := range i.Nodes {
		w.by[node] = time.Duration(1+i.Random.Int64N(max(1, int64(i.Fault.Duration("up-to")/time.Second)))) * time.Second
		if i.Random.IntN(2) == 0 {
			w.by[node] = -w.by[node]
		}
		w.by[node] = cmp.Or(i.Fault.Duration("by"), w.by[node])
	}
	return atOnce(i.Nodes, "change the clock of", func(node string) error {
		return i.Cluster.(control.ClockChanger).SetClock(ctx, node, w.by[node])
	})
}

func (w *wallClock) Observe(ctx context.Context, i *Injection) error {
	return each(i.Nodes, "observe the clock of", func(node string) (err error) {
		w.used[node], err = i.Cluster.(control.ClockChanger).ClockUse(ctx, node)
		return err
	})
}

// If the process of a node has ended during the fault, Heal ignores the error, because no process with a wrong clock remains.
func (*wallClock) Heal(ctx context.Context, i *Injection) error {
	return atOnce(i.Nodes, "correct the clock of", func(node string) error {
		err := i.Cluster.(control.ClockChanger).SetClock(ctx, node, 0)
		if now, probed := i.Cluster.Probe(ctx, node); probed == nil && !now.Same(i.Seen.Before[node]) {
			return nil
		}
		return err
	})
}

func (w *wallClock) Verify(i *Injection, f *Findings) {
	for _, node := range i.Nodes {
		used := w.used[node]
		f.MetAt(node, used.Reads > 0, "%s was not seen to read the wall clock during the fault; "+
			"reads that bypass the vDSO are not counted", node)
		f.Say("%s's wall clock was off by %v, and %s read it %d times", node, w.by[node], node, used.Reads)
		if used.Waits {
			f.waits = true
			f.Say("%s also sleeps until absolute deadlines, which the kernel compares with the correct time, "+
				"so these waits were too long or too short", node)
		}
	}
}
