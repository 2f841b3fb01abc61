package server

import (
	"raftlab/node/internal/audit"
	changes "raftlab/node/internal/watch"
)

// This file serves the assertions of raftd-lab; see package audit.

// MeasureHub returns the memory that a Server keeps for watches and listings.
func MeasureHub(s *Server) changes.Usage { return changes.Measure(s.hub) }

// isResting reports whether a stream has watches, and nothing to send. A watch that has ended stays only while its stream is busy.
func (s *watchSet) isResting() bool {
	if s == nil {
		return false
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.watches) > 0 && len(s.due) == 0
}

// outlivesClient reports whether a stream keeps its watches although its connection has ended.
func (s *stream) outlivesClient() bool {
	_, gone := look(s.conn.raw)
	return gone && s.isResting()
}

// auditAccepted reports a new connection. One above the limit has been refused, although only its first request will learn of that.
func (c *connections) auditAccepted(conn *connection) {
	if !audit.Enabled || !c.isMain || c.max == 0 {
		return
	}

	audit.Hold(conn, audit.Connections, 1, int64(c.max)+crowdMax)
	if conn.over {
		audit.Refused(conn, "too_many_connections", "")
	}
}
