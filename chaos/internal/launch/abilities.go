package launch

import (
	"context"
	"errors"
	"fmt"

	"raftlab/chaos/internal/fault"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/ownname"
)

// abilities says which faults are possible. The backend remembers its answers, because a probe can take seconds.
type abilities struct {
	backend      control.Able
	keepsMembers bool // the nodes are the user's running raftd
}

// check returns an error if the backend or the system does not support the fault.
func (a abilities) check(f fault.Fault, system harness.System) error {
	ctx := context.Background()
	hint := "; " + ownname.Command() + " doctor shows what each backend supports"
	err := f.PossibleOn(ctx, a.of(f), nil)
	if err == nil || errors.Is(err, errKeepsMembers) {
		hint = ""
		err = f.PossibleOn(ctx, a.of(f), system)
	}
	if errors.Is(err, harness.ErrUnsupported) {
		return fmt.Errorf("the fault %s is not possible here: %w%s", f, err, hint)
	}
	return err
}

// of returns the backend to ask whether a fault is supported. If the nodes are the user's running raftd, the result refuses every
// membership change except the fault `add`.
func (a abilities) of(f fault.Fault) control.Able {
	if a.keepsMembers && f.Kind != fault.Add {
		return keepingMembers{a.backend}
	}
	return a.backend
}

// A removed raftd node can return only without its data. So in a running project, the lab changes only members that it has created.

// errKeepsMembers refuses a fault that would remove one of the user's running nodes. A removed raftd node can rejoin only without its data,
// so in a running project, the lab removes only members that it has added.
var errKeepsMembers = fmt.Errorf("it would remove one of your nodes, which could only rejoin without its data; "+
	"use the add fault, or run without --project to test a private copy: %w", harness.ErrUnsupported)

// keepingMembers refuses the faults that replace nodes.
type keepingMembers struct{ control.Able }

func (k keepingMembers) Can(ctx context.Context, a control.Ability) error {
	if a == control.Resize {
		return errKeepsMembers
	}
	return k.Able.Can(ctx, a)
}
