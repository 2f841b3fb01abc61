package node

import (
	"errors"

	"raftlab/node/internal/driver"
)

func (n *Node) giveWork(w driver.Work) {
	n.work.put(func(queue *[]driver.Work) { *queue = append(*queue, w) })
}

// apply is the goroutine that owns the state machine.
func (n *Node) apply(a *driver.Applier) {
	defer n.done.Done()
	failed := false // after an error, the goroutine answers callers but applies no entries
	for range n.work.wake {
		work, stopped := n.work.take()
		if stopped || failed {
			a.Stop(work)
			if stopped {
				return
			}
			continue
		}
		if err := a.Do(work); err != nil {
			failed = true
			a.Stop(nil)
			if !errors.Is(err, ErrStopped) {
				n.fail(err)
			}
			continue
		}
		n.applied(a)
	}
}

// The method applied stores the progress of the state machine, so that Node.run can read it.
func (n *Node) applied(a *driver.Applier) driver.Progress {
	p := a.Progress()
	n.progress.Store(&p)
	return p
}
