package fault

import (
	"context"
	"errors"
	"fmt"

	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
)

// Idle stops the clients for a while. Steady writes hide some bugs, because each write also repairs a follower or confirms a leader.
const Idle Kind = "idle"

func init() {
	Register(Type{
		Kind: Idle, Does: "stops all client requests, or only the writes", Target: All,
		Params: []Param{{Name: "writes-only", Unit: Word, Default: "false", Words: []string{"false", "true"},
			Means: "true: only the writes stop, and each client reads what it wrote last"}},
		Check: func(f Fault) error {
			if f.Target != All {
				return errors.New("all clients become idle, so omit the target")
			}
			return nil
		},
		New: func() Action { return &idleClients{} },
	})
}

type idleClients struct {
	end     func() int // nil unless the clients are idle
	leftOut int
}

func (d *idleClients) Apply(_ context.Context, i *Injection) error {
	if i.Load == nil {
		return fmt.Errorf("the lab runs no clients: %w", harness.ErrUnsupported)
	}
	d.end = i.Load.Idle(i.Fault.Word("writes-only") == "true")
	return nil
}

func (d *idleClients) Heal(context.Context, *Injection) error {
	if d.end != nil {
		d.leftOut = d.end()
		d.end = nil
	}
	return nil
}

func (d *idleClients) Verify(i *Injection, f *Findings) {
	f.Met(d.leftOut > 0, "no operation was due")
	f.ofCluster(i.Nodes, d.leftOut > 0)
	f.Say("the clients skipped %s", humanize.Count(d.leftOut, "operation"))
}
