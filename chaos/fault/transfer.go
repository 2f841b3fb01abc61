package fault

import (
	"context"
	"errors"

	"raftlab/harness"
)

// Transfer moves the leadership to another node while clients write, as an operator does before maintenance.
const Transfer Kind = "transfer"

func init() {
	Register(Type{
		Kind: Transfer, Does: "transfers the leadership to another node", Target: Leader,
		Uses: usesSystem[harness.Transferrer]("way to transfer the leadership"),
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

func (t *transfer) Apply(ctx context.Context, i *Injection) error {
	system, _ := harness.Capability[harness.Transferrer](i.System)
	err := eachEndpoint(ctx, i, "transfer the leadership of", func(_, endpoint string) error { return system.Transfer(ctx, endpoint) })
	if err == nil {
		t.to, t.now, err = harness.AwaitLeader(ctx, i.Cluster, i.System)
	}
	return err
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
