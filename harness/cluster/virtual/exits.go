package virtual

import (
	"context"
	"time"

	"raftlab/internal/containers"
)

// TakeExits is for the lab's own record of exits.
func (c *Cluster) TakeExits(context.Context) ([]containers.Exit, error) { return c.exits.Take(), nil }

// exitRecorder returns the function that records the end of the next process of a node.
func (c *Cluster) exitRecorder(node string, log *nodeLog) func(code int, own bool) {
	log.mu.Lock()
	defer log.mu.Unlock()
	begin := log.dropped + log.text.Len()

	return func(code int, own bool) {
		log.mu.Lock()
		defer log.mu.Unlock()
		written := log.text.Bytes()[max(begin-log.dropped, log.text.Len()-containers.ExitLogMax):]
		c.exits.Add(containers.Exit{Node: node, At: time.Now(), Code: code, Log: string(written), Own: own})
	}
}
