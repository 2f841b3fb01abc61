package process

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"raftlab/harness"
	"raftlab/internal/backend/hiddenenv"
	"raftlab/internal/disk/diskfault"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/scratch"
)

var (
	_ control.CallStopper = (*Cluster)(nil)
	_ control.FileDamager = (*Cluster)(nil)
)

// onDisk returns the command that starts a node on a simulated disk. The command runs the agent (chaos/agent), which mounts
// the disk and then starts the node's program. The mount exists only in a new mount namespace, and disappears when all
// processes in this namespace have ended.
func (c *Cluster) onDisk(m *member, program harness.Spec) (harness.Spec, error) {
	agent := c.options.DiskAgent
	back := m.node.Data + ".disk"
	if err := os.MkdirAll(back, 0o755); err != nil {
		return harness.Spec{}, err
	}
	spec := program
	spec.Binary = agent[0]
	spec.Env = hiddenenv.Hide(program.Env)
	spec.Args = append(append([]string{}, agent[1:]...), "disk", "--back", back, "--mount", m.node.Data,
		"--control", c.socket(m.node.Name), "--", program.Binary)
	spec.Args = append(spec.Args, program.Args...)
	return spec, nil
}

// killOnDisk lets the agent kill the node, and reports whether the node has ended.
func killOnDisk(ctx context.Context, agent *process) bool {
	ctx, cancel := context.WithTimeout(ctx, diskfault.KillTime)
	defer cancel()
	if syscall.Kill(agent.pid, diskfault.KillSignal) != nil || syscall.Kill(agent.pid, syscall.SIGCONT) != nil { // the node may be paused
		return false
	}
	return agent.wait(ctx) == nil || agent.ended()
}

// socket returns the path of the socket that controls a node's simulated disk. The socket is not in the data directory,
// because Linux limits the path of a socket to 107 bytes.
func (c *Cluster) socket(node string) string { return filepath.Join(c.sockets.Path(), node) }

var errNoDisks = fmt.Errorf("process: the nodes have no simulated disks, because Options.DiskAgent is not set: %w", harness.ErrUnsupported)

const checkTimeout = 10 * time.Second

// CheckDisks returns nil if this machine supports simulated disks. The error wraps harness.ErrUnsupported if the machine lacks
// a necessary feature. `agent` is the command of the agent, as in Options.DiskAgent.
func CheckDisks(ctx context.Context, agent []string) error {
	fail := func(err error) error { return fmt.Errorf("process: simulated disks do not work here: %w", err) }
	if err := supported(); err != nil {
		return fail(err)
	}

	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	dir, err := scratch.Make()
	if err != nil {
		return fail(err)
	}
	defer dir.Close()

	check := exec.CommandContext(ctx, agent[0], append(agent[1:len(agent):len(agent)], "disk-check", dir.Path())...)
	check.SysProcAttr = &syscall.SysProcAttr{}
	inOwnMounts(check.SysProcAttr)
	said, err := check.CombinedOutput()

	var ended *exec.ExitError
	switch {
	case err == nil:
		return nil
	case !errors.As(err, &ended): // the agent did not start, for example because user namespaces are disabled
		return fail(fmt.Errorf("%w: %w", harness.ErrUnsupported, err))
	case ended.ExitCode() == diskfault.ExitUnsupported:
		return fail(fmt.Errorf("%w: %s", harness.ErrUnsupported, bytes.TrimSpace(said)))
	}
	return fail(fmt.Errorf("%w: %s", err, bytes.TrimSpace(said)))
}

func (c *Cluster) SetDisk(ctx context.Context, node string, d control.Disk) error {
	_, err := c.askDisk(ctx, node, diskfault.Request{Set: &d})
	return err
}

// CutPower simulates a power cut of these nodes, and returns when their processes have ended.
func (c *Cluster) CutPower(ctx context.Context, nodes []string, cut control.PowerCut) error {
	return c.endOnDisk(ctx, nodes, diskfault.Request{Cut: &cut})
}

func (c *Cluster) StopAtCall(ctx context.Context, nodes []string, call diskfault.Call, cut control.PowerCut) error {
	return c.endOnDisk(ctx, nodes, diskfault.Request{Cut: &cut, At: &call})
}

func (c *Cluster) DamageFiles(ctx context.Context, node string, d diskfault.Damage) error {
	return c.endOnDisk(ctx, []string{node}, diskfault.Request{Damage: &d})
}

func (c *Cluster) RepairFiles(ctx context.Context, node string) error {
	m, err := c.member(node)
	if err != nil {
		return err
	}
	if _, ended := c.running(node); ended != nil {
		return os.WriteFile(filepath.Join(m.node.Data+".disk", diskfault.RepairMark), nil, 0o644)
	}
	_, err = c.askDisk(ctx, node, diskfault.Request{Repair: true})
	return err
}

// endOnDisk sends a request that ends the nodes, and waits for their end.
func (c *Cluster) endOnDisk(ctx context.Context, nodes []string, q diskfault.Request) error {
	return control.Parallel(nodes, func(node string) error {
		proc, err := c.running(node)
		if err != nil {
			return err
		}
		if _, err := c.askDisk(ctx, node, q); err != nil {
			return err
		}
		return proc.wait(ctx)
	})
}

// DiskCounters requests the counters from the simulated disk. If the node does not run, DiskCounters reads the saved
// counters.
func (c *Cluster) DiskCounters(ctx context.Context, node string) (control.DiskCounters, error) {
	if _, err := c.running(node); err != nil {
		return c.savedCounters(node)
	}
	return c.askDisk(ctx, node, diskfault.Request{})
}

// savedCounters reads the counters that a disk saves when its node ends.
func (c *Cluster) savedCounters(node string) (control.DiskCounters, error) {
	var saved control.DiskCounters
	m, err := c.member(node)
	if err != nil {
		return saved, err
	}
	f, err := os.Open(filepath.Join(m.node.Data+".disk", diskfault.Saved))
	if errors.Is(err, os.ErrNotExist) {
		return saved, nil
	}
	if err != nil {
		return saved, fmt.Errorf("process: read the saved disk counters of %s: %w", node, err)
	}
	defer f.Close()
	return diskfault.ReadSaved(f)
}

func (c *Cluster) askDisk(ctx context.Context, node string, q diskfault.Request) (control.DiskCounters, error) {
	if err := c.Abilities().Can(ctx, control.BreakDisks); err != nil {
		return control.DiskCounters{}, err
	}
	counters, err := diskfault.Ask(ctx, c.socket(node), q)
	if err != nil {
		err = fmt.Errorf("process: send a request to the simulated disk of %s: %w", node, err)
	}
	return counters, err
}
