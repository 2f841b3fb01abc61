package server

import (
	"context"
	"time"

	"raftlab/node"
)

// lookAfter is the time after which the node looks at the connection again. A client sends its next request after the reply to the last
// one, so a request cannot have waited longer than since that reply. A busy connection therefore needs no system call.
const lookAfter = 500 * time.Millisecond

// writeDeadline is like deadline, and also tells the node whether the client still waits. The context alone ends too late when a
// client has gone, because another goroutine cancels it; see gone.go. A process that was suspended, or is overloaded, often executes
// the request before that.
func (s *shared) writeDeadline(x *exchange, p parameters) (context.Context, context.CancelFunc) {
	ctx, cancel := s.deadline(x, p)
	conn, timeout := x.conn, p.timeout
	if conn == nil {
		return ctx, cancel
	}
	x.writes = true
	return node.WithCaller(ctx, func() time.Duration {
		if ctx.Err() != nil {
			return 0
		}
		if last := conn.replied.Load(); last != nil {
			if most := time.Since(*last); most < min(lookAfter, timeout) {
				return timeout - most
			}
		}
		silent, gone := look(conn.raw)
		if gone {
			return 0
		}
		return timeout - silent
	}), cancel
}
