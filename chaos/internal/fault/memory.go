package fault

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"raftlab/chaos/internal/observe/exits"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// Memory limits the memory of a node to its present use plus the parameter `spare`. If the node needs more, the kernel frees the
// page cache of the node. If that is not enough, the kernel kills the node.
const Memory Kind = "memory"

func init() {
	Register(Type{
		Kind: Memory, Does: "limits the node's memory to its current usage plus spare; " +
			"if the kernel kills the node, it is restarted after the fault; Docker only",
		Uses: uses(control.LimitMemory),
		Params: []Param{{Name: "spare", Unit: Bytes, Default: "64KiB", Min: "4KiB", Max: "1GiB",
			Means: "memory that the node may use on top of its current usage"}},
		Excludes: []Kind{Crash, Rolling, Pause, Upgrade, Wipe, Remove, Replace},
		Impact:   Impact{Limits: true, Later: true},
		Timeout:  restartMax,
		New: func() Action {
			return &memory{before: map[string]control.Memory{}, during: map[string]control.Memory{}}
		},
	})
}

type memory struct {
	began  time.Time // the time i.From as a wall-clock time
	before map[string]control.Memory
	stop   func() // ends watch

	mu     sync.Mutex
	during map[string]control.Memory
}

// watchEvery is the time between two observations during the fault. An engine forgets kills: Docker keeps only the last 256 events of all
// containers, and the health checks of a few containers fill them within a minute.
const watchEvery = 2 * time.Second

// watch observes the nodes until the heal. Each question has a time limit: Docker can leave the stream of an agent open for ever when the
// kernel kills the node whose processes it shares (as in moby/moby#45120).
func (m *memory) watch(ctx context.Context, i *Injection) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var watching sync.WaitGroup
	watching.Go(func() {
		for sleep.For(ctx, watchEvery); ctx.Err() == nil; sleep.For(ctx, watchEvery) {
			for _, node := range i.Nodes {
				limited, cancel := context.WithTimeout(ctx, ProbeTimeout/2) // Observe may wait behind this call
				now, err := i.Cluster.(control.Limiter).Memory(limited, node)
				cancel()
				if err == nil { // Observe reports errors
					m.add(node, now)
				}
			}
		}
	})
	m.stop = func() {
		cancel()
		watching.Wait()
	}
}

// add returns the observations of a node so far, together with a new one.
func (m *memory) add(node string, now control.Memory) control.Memory {
	m.mu.Lock()
	defer m.mu.Unlock()
	if first := m.during[node].Killed; !first.IsZero() {
		now.Killed = first
	}
	now.Scarce = max(now.Scarce, m.during[node].Scarce) // a restart of the node sets this counter to 0
	m.during[node] = now
	return now
}

// since converts a wall-clock time to the time since the start of the run. If the clock of the container engine is slow, the result
// is the start of the fault.
func (m *memory) since(i *Injection, t time.Time) time.Duration {
	return i.From + max(0, t.Sub(m.began))
}

func (m *memory) Apply(ctx context.Context, i *Injection) error {
	m.began = time.Now()
	limiter := i.Cluster.(control.Limiter)
	defer m.watch(ctx, i)
	return each(i.Nodes, "limit", func(node string) error {
		// The timeout of the fault is for all nodes. The first one also waits for the version of the engine, which is slow on a busy machine.
		ctx, cancel := context.WithTimeout(ctx, restartMax/2)
		defer cancel()
		var refused error
		missed := poll(ctx, "the node uses more memory than the limit", func() (limited bool, err error) {
			if m.before[node], err = limiter.Memory(ctx, node); err != nil {
				return false, err
			}
			refused = limiter.LimitMemory(ctx, node, m.before[node].Used+uint64(i.Fault.Value("spare")))
			if errors.Is(refused, harness.ErrUnsupported) {
				err, refused = refused, nil
			}
			return refused == nil, err
		})
		return errors.Join(missed, refused)
	})
}

// If the kernel has killed a node, Observe records the node as down. The coverage check then does not expect it to work.
func (m *memory) Observe(ctx context.Context, i *Injection) error {
	return each(i.Nodes, "read the memory of", func(node string) error {
		now, err := i.Cluster.(control.Limiter).Memory(ctx, node)
		if err != nil {
			return err
		}
		if now = m.add(node, now); !now.Killed.IsZero() {
			i.Effect.Down = sets.With(i.Effect.Down, node)
		}
		return nil
	})
}

// Heal starts only the nodes that the kernel has killed. A node that ended by itself stays down, so that the check after the heal
// reports it. If the engine restarts killed nodes by itself, Heal waits for the restart, which can take seconds.
func (m *memory) Heal(ctx context.Context, i *Injection) error {
	if m.stop != nil { // nil if another process has injected the fault
		m.stop()
	}
	err := each(i.Nodes, "remove the memory limit of", func(node string) error {
		return i.Cluster.(control.Limiter).LimitMemory(ctx, node, 0)
	})
	err = errors.Join(err, m.Observe(ctx, i)) // the kernel may have killed another node since the last call
	killed := *i
	killed.Nodes = slices.DeleteFunc(slices.Clone(i.Nodes), func(node string) bool { return m.during[node].Killed.IsZero() })
	for _, node := range killed.Nodes {
		i.exits().NoteSince(i.From, exits.Cause{Kind: exits.NoMemory, Node: node})
	}

	i.Killed = map[string]control.Interval{}
	return errors.Join(err, startEnded(ctx, &killed), each(killed.Nodes, "restart", func(node string) error {
		down := control.Interval{From: m.since(i, m.during[node].Killed)}
		defer func() { i.Killed[node] = down }()
		return poll(ctx, "the Docker daemon has not restarted the node", func() (bool, error) {
			p, err := i.Cluster.Probe(ctx, node)
			if p.PID != 0 {
				down.To = m.since(i, p.Started)
			}
			return p.PID != 0 || p.State == harness.Exited, err // if the node has ended again, the check after the heal reports it
		})
	}))
}

func (m *memory) Verify(i *Injection, f *Findings) {
	for _, node := range i.Nodes {
		before, during := m.before[node], m.during[node]
		killed := !during.Killed.IsZero()
		reached := killed || during.Scarce > before.Scarce
		f.MetAt(node, reached, "%s never needed more memory than its limit", node)
		if reached {
			f.Say("%s reached its limit of %s", node, formatBytes(before.Used+uint64(i.Fault.Value("spare"))))
		}
		f.Require(killed || !another(i.Seen.Before[node], i.Seen.After[node]), "%s was restarted, but the kernel had not killed it", node)
		if killed {
			f.Say("the kernel killed %s", node)
		}
	}
}
