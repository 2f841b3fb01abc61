package fault

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"syscall"

	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
)

// NewAddress restarts a container with another IP address, as each deployment does. A client that has looked up the name only once then
// connects to the old address for ever.
const NewAddress Kind = "new-address"

func init() {
	Register(Type{
		Kind: NewAddress, Does: "stops a container and restarts it with a different IP address",
		Impact: Impact{Nodes: Ended}, Timeout: restartMax, Services: true, Uses: uses(control.Kill, control.ChangeAddresses),
		New: func() Action { return &newAddress{} },
	})
}

type newAddress struct{ before, after map[string][]netip.Addr }

func readAddresses(ctx context.Context, i *Injection) (map[string][]netip.Addr, error) {
	found := map[string][]netip.Addr{}
	return found, each(i.Nodes, "read the address of", func(node string) error {
		state, err := i.Cluster.(containers.Host).Inside().State(ctx, node)
		if err == nil && !state.Movable {
			err = fmt.Errorf("the compose file fixes its address: %w", harness.ErrUnsupported)
		}
		found[node] = state.Addresses
		return err
	})
}

func (a *newAddress) Apply(ctx context.Context, i *Injection) (err error) {
	if a.before, err = readAddresses(ctx, i); err != nil {
		return err
	}
	return each(i.Nodes, "take the address of", func(node string) error { // in turn, so that each frees only its own address
		if _, err := end(ctx, i, node, syscall.SIGKILL); err != nil {
			return err
		}
		return i.Cluster.(containers.Host).Inside().Displace(ctx, node)
	})
}

func (a *newAddress) Heal(ctx context.Context, i *Injection) error {
	if err := startEnded(ctx, i); err != nil {
		return err
	}
	a.after, _ = readAddresses(ctx, i) // Verify misses the address
	return nil
}

func (a *newAddress) Verify(i *Injection, f *Findings) {
	for _, node := range i.Nodes {
		before, after := a.before[node], a.after[node]
		moved := len(before) > 0 && len(after) > 0 && !slices.Contains(after, before[0])
		f.At(node, moved, "%s's address did not change: %v before, %v after", node, before, after)
		f.Require(another(i.Seen.Before[node], i.Seen.After[node]), "%s was not restarted", node)
		if moved {
			f.Say("%s moved from %s to %s", node, before[0], after[0])
		}
	}
}
