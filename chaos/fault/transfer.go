package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"raftlab/harness"
)

// Transfer moves the leadership to another node while clients write, as an operator does before maintenance.
const Transfer Kind = "transfer"

func init() {
	Register(Type{
		Kind: Transfer, Does: "transfers the leadership to another node", Target: Leader,
		Uses: func(f Fault, s harness.System) ([]harness.Ability, error) {
			if s != nil && harness.Performs(s, harness.TransferTask) {
				return nil, nil
			}
			return usesSystem[harness.Transferrer]("way to transfer the leadership, such as a command transfer")(f, s)
		},
		Draws: []string{"transfer leader"}, Timeout: transferMax,
		Check: func(f Fault) error {
			if f.Target != Leader {
				return errors.New("the target must be leader")
			}
			return nil
		},
		New: func() Action { return &transfer{} },
	})
}

type transfer struct {
	to  string         // the leader after the transfer
	now harness.Status // status of this leader
}

// transferMax leaves time to repeat a transfer that another fault has disturbed.
const transferMax = 20 * time.Second

func (t *transfer) Apply(ctx context.Context, i *Injection) error {
	if i.Leader == "" {
		return fmt.Errorf("%w: the nodes do not report their leader, so nothing could prove a transfer", harness.ErrUnsupported)
	}
	if harness.Performs(i.System, harness.TransferTask) {
		return t.byCommand(ctx, i)
	}
	system, _ := harness.Capability[harness.Transferrer](i.System)
	err := repeat(ctx, func(ctx context.Context, _ int) error {
		return eachEndpoint(ctx, i, "transfer the leadership of", func(_, endpoint string) error { return system.Transfer(ctx, endpoint) })
	})
	if err == nil {
		t.to, t.now, err = harness.AwaitLeader(ctx, i.Cluster, i.System)
	}
	return err
}

// byCommand offers the leadership to the other nodes in turn. A command may return before the new leader reports its term.
func (t *transfer) byCommand(ctx context.Context, i *Injection) error {
	system, _ := harness.Capability[harness.Administrator](i.System)
	others := slices.DeleteFunc(Except(i.Members, i.Nodes), func(node string) bool { return i.With.Loses(node, i.Members) })
	if len(others) == 0 {
		return errors.New("no other node can lead")
	}
	first := i.Random.IntN(len(others))
	err := repeat(ctx, func(ctx context.Context, try int) error {
		return system.Perform(ctx, i.Cluster, harness.TransferTask, i.Leader, others[(first+try)%len(others)])
	})
	if err != nil {
		return fmt.Errorf("transfer the leadership of %s: %w", i.Leader, err)
	}
	_ = poll(ctx, "", func() (bool, error) { // no error, because Verify reports what is missing
		if to, now, err := harness.AwaitLeader(ctx, i.Cluster, i.System); err == nil {
			t.to, t.now = to, now
		}
		return t.now.Term > i.Term, nil
	})
	return nil
}

func (*transfer) Heal(context.Context, *Injection) error { return nil }

func (t *transfer) Verify(i *Injection, f *Findings) {
	if t.to == "" {
		f.Require(false, "no leader is known after the transfer from %s", i.Leader)
		return
	}
	f.Require(t.to != i.Leader && t.now.Term > i.Term, "%s still leads in term %d", i.Leader, i.Term)
	f.Say("%s led in term %d, and %s in term %d", i.Leader, i.Term, t.to, t.now.Term)
}
