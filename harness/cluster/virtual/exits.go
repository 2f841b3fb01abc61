package virtual

import (
	"context"
	"time"

	"raftlab/internal/backend/containers"
)

// TakeExits is for the lab's own record of exits.
func (c *Cluster) TakeExits(context.Context) ([]containers.Exit, error) { return c.exits.Take(), nil }

// exitRecorder returns the function that records the end of the next process of a node.
func (c *Cluster) exitRecorder(node string, log *nodeLog) func(containers.Exit) {
	log.mu.Lock()
	defer log.mu.Unlock()
	begin := log.dropped + log.text.Len()

	return func(exit containers.Exit) {
		log.mu.Lock()
		defer log.mu.Unlock()
		written := log.text.Bytes()[max(begin-log.dropped, log.text.Len()-containers.ExitLogMax):]

		exit.Node = node
		exit.At = time.Now()
		exit.Log = string(written)
		c.exits.Add(exit)
	}
}
