package process

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"syscall"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// Add starts a node with a new name, port and directory.
func (c *Cluster) Add(context.Context) (harness.Node, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return harness.Node{}, errors.New("process: cannot add a node: the cluster is closed")
	}
	node, err := c.newNode()
	if err != nil {
		return harness.Node{}, err
	}
	node, all := c.Joining(node)
	m := c.members[node.Name]
	if err := c.prepare(m, node, all); err != nil {
		return harness.Node{}, err
	}
	if err := c.run(m); err != nil {
		return harness.Node{}, err
	}
	c.Put(node)
	return node, nil
}

// Drop kills the process and removes the node from the list. The log and the data of a dropped node are kept.
func (c *Cluster) Drop(ctx context.Context, node string) error {
	m, err := c.member(node)
	if err == nil && m.proc != nil && !m.proc.ended() {
		err = c.Kill(ctx, node, syscall.SIGKILL)
	}
	if err != nil && (m.proc == nil || !m.proc.ended()) {
		return err
	}
	c.Remove(node)
	return nil
}

// Wipe gives the node a new, empty data directory, and keeps the old directory.
func (c *Cluster) Wipe(_ context.Context, node string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	m, err := c.ended(node, "wipe")
	if err != nil {
		return err
	}
	if slices.Contains(c.Former(), node) {
		return fmt.Errorf("process: cannot wipe %s: it was dropped", node)
	}
	m.wiped++
	fresh, all := c.Joining(m.node)
	fresh.Data = filepath.Join(c.options.Dir, node, fmt.Sprintf("data.%d", m.wiped+1))
	all[len(all)-1] = fresh
	if err := c.prepare(m, fresh, all); err != nil {
		return err
	}
	c.Put(fresh)
	return nil
}

// SetBuild selects the build that the next Start runs.
func (c *Cluster) SetBuild(ctx context.Context, node string, b control.Build) error {
	if err := c.Abilities().Can(ctx, control.ChangeBuild); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	m, err := c.ended(node, "change the build of")
	if err != nil {
		return err
	}
	m.build = b
	return nil
}

// RunningBuild identifies the program by the hash of /proc/PID/exe. With a simulated disk, the first process of a node is
// the agent, so RunningBuild checks all processes of the node.
func (c *Cluster) RunningBuild(_ context.Context, node string) (control.Build, string, error) {
	proc, err := c.running(node)
	if err != nil {
		return "", "", err
	}

	pids := []int{proc.pid}
	if len(c.options.DiskAgent) > 0 {
		pids = marked(proc.mark)
	}

	program := ""
	for _, pid := range pids {
		sum, readErr := HashFile(fmt.Sprintf("/proc/%d/exe", pid))
		if readErr != nil {
			err = errors.Join(err, readErr)
			continue
		}
		program = sum
		if c.Builds[sum] != "" {
			return c.Builds[sum], sum, nil
		}
	}

	if program == "" {
		return "", "", fmt.Errorf("process: cannot identify the binary of %s: %w", node, err)
	}
	return "", program, nil
}

// Leftovers returns the processes that have not ended. Call Leftovers after Close.
func (c *Cluster) Leftovers(ctx context.Context) ([]string, error) {
	var left []string
	for _, node := range control.NamesWithDropped(c) {
		m, err := c.member(node)
		if err != nil {
			return nil, err
		}
		if m.proc == nil {
			continue
		}
		p, err := m.proc.state(ctx)
		if err != nil {
			return nil, err
		}
		if p.State != harness.Exited {
			left = append(left, fmt.Sprintf("%s (pid %d, %s)", node, p.PID, p.State))
			continue
		}
		for _, pid := range outlivers(m.proc.mark) {
			left = append(left, fmt.Sprintf("%s started process %d, which did not exit with the node", node, pid))
		}
	}
	return left, nil
}
