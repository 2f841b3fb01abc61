package docker

import (
	"context"
	"encoding/json"
	"fmt"
	"path"

	"raftlab/harness/cluster/links"
	"raftlab/internal/disk/diskfault"
	"raftlab/internal/harness/control"
)

// openDisk sends a request to the simulated disk of a node, and returns the reply with the session, which the caller must end or
// keep. A session is the agent's command disk-ask in the node's own container, because the control socket is there. Kept sessions
// are used again, because a busy engine needs seconds to start a command.
func (c *Containers) openDisk(ctx context.Context, node string, q diskfault.Request) (s *links.Session, reply diskfault.Reply, err error) {
	m, err := c.withDisk(node)
	if err != nil {
		return nil, reply, err
	}
	question, err := json.Marshal(q)
	if err != nil {
		return nil, reply, err
	}
	if s = c.engine.keepSession(m.id(), nil); s != nil {
		if s.Ask(ctx, question, &reply) == nil {
			return s, reply, nil
		}
		s.Close() // it has ended with an earlier process of the container
	}
	if s, err = c.engine.converse(ctx, m.id(), m.diskAgent, "disk-ask", path.Join(diskBack, diskfault.Socket)); err != nil {
		return nil, reply, fmt.Errorf("docker: connect to the simulated disk of %s: %w", node, err)
	}
	if err := s.Ask(ctx, question, &reply); err != nil {
		s.Close()
		return nil, reply, fmt.Errorf("docker: control the simulated disk of %s: %w", node, err)
	}
	return s, reply, nil
}

func (c *Containers) askDisk(ctx context.Context, node string, q diskfault.Request) (control.DiskCounters, error) {
	s, reply, err := c.openDisk(ctx, node, q)
	if err != nil {
		return reply.Counters, err
	}
	if m, err := c.node(node); err == nil {
		s = c.engine.keepSession(m.id(), s)
	}
	if s != nil {
		s.Close()
	}
	if err := reply.Err(); err != nil {
		return reply.Counters, fmt.Errorf("docker: control the simulated disk of %s: %w", node, err)
	}
	return reply.Counters, nil
}

// keepSession replaces the idle session with the disk of a container, and returns the previous one. Both may be nil.
func (e *engine) keepSession(container string, s *links.Session) (previous *links.Session) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.sessions == nil {
		e.sessions = map[string]*links.Session{}
	}
	previous, e.sessions[container] = e.sessions[container], s
	return previous
}
