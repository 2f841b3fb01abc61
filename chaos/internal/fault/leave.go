package fault

import (
	"context"
	"errors"
	"fmt"
	"time"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// Leave changes the members of a cluster with the user's commands, and needs no spare node. Unlike with Remove, the same node
// returns, with its data.
const Leave Kind = "leave"

func init() {
	Register(Type{
		Kind: Leave, Does: "removes a node using the system's own command, then adds it back",
		Impact: Impact{Nodes: Removed, Members: Rejoins}, Timeout: changeTimeout + ProbeTimeout, Target: Follower,
		Uses: func(_ Fault, s harness.System) ([]control.Ability, error) {
			if s != nil && !(harness.Performs(s, harness.RemoveTask) && harness.Performs(s, harness.AddTask) &&
				harness.Performs(s, harness.MemberTask)) {
				return nil, fmt.Errorf("%s has no remove, add and member commands (%s): %w",
					s.Name(), declareCommands, harness.ErrUnsupported)
			}
			return nil, nil
		},
		Draws: []string{"leave follower", "leave leader"},
		New:   func() Action { return &leave{} },
	})
}

// leave has the two changes of each target.
type leave struct{ removals, additions map[string]*operator.Change }

func (l *leave) Prepare(_ context.Context, i *Injection) error {
	l.removals, l.additions = map[string]*operator.Change{}, map[string]*operator.Change{}
	for _, node := range i.Nodes {
		l.removals[node] = &operator.Change{Task: harness.RemoveTask, Node: node}
		l.additions[node] = &operator.Change{Task: harness.AddTask, Node: node}
	}
	return nil
}

func (l *leave) Apply(ctx context.Context, i *Injection) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	return each(i.Nodes, "remove", func(node string) error {
		return completeChange(ctx, i, l.removals[node], sets.Except(i.Members, i.Nodes))
	})
}

// Heal starts the targets before and after their addition, because some systems end a removed node, and some add only a node that runs.
func (l *leave) Heal(ctx context.Context, i *Injection) error {
	zero := time.Now().Add(-i.To)                          // of the clock of the history
	ctx, cancel := context.WithTimeout(ctx, changeTimeout) // leaves time to probe the nodes afterwards
	defer cancel()
	if err := startEnded(ctx, i); err != nil {
		return err
	}

	return each(i.Nodes, "add", func(node string) error {
		if l.removals[node].Tries == 0 {
			return nil
		}

		began := time.Since(zero)
		err := completeChange(ctx, i, l.additions[node], sets.Except(i.Members, i.Nodes))
		commandsWork := l.removals[node].Witness != "" && l.additions[node].Tries > 0 && !errors.Is(err, harness.ErrUnsupported)
		if err != nil && commandsWork {
			tried := control.Interval{From: began, To: time.Since(zero)}
			i.Refused = RefusedCommand{Interval: tried, Command: "add " + node, Error: err.Error()}
		}
		if err != nil {
			return err
		}

		if l.removals[node].Witness == "" { // the removal may still take effect, or the command member may be wrong
			return errors.New("the removal was not confirmed, so the lab cannot tell whether the node is a member")
		}
		return awaitAdded(ctx, i, node)
	})
}

func (l *leave) Verify(i *Injection, f *Findings) {
	for _, node := range i.Nodes {
		removal, addition := l.removals[node], l.additions[node]
		confirmed := removal != nil && removal.Witness != "" && addition.Witness != ""
		f.At(node, confirmed, "%s was not removed and added back", node)
		if confirmed {
			f.Say("%s left according to %s, and rejoined according to %s", node, removal.Witness, addition.Witness)
			sayDissent(f, removal)
			sayDissent(f, addition)
		}
	}
}

// taskMax limits one try of a task, so that a paused node leaves time to try the others.
const taskMax = 15 * time.Second

// repeat calls `do` until it succeeds, ctx ends, or the error says that a repetition cannot help.
func repeat(ctx context.Context, do func(ctx context.Context, try int) error) (last error) {
	for try := 0; ; try++ {
		limited, cancel := context.WithTimeout(ctx, taskMax)
		err := do(limited, try)
		cancel()
		if err == nil || errors.Is(err, harness.ErrUnsupported) {
			return err
		}

		if last == nil || ctx.Err() == nil { // the end of ctx says nothing about the cause
			last = err
		}

		sleep.For(ctx, retryPause)
		if ctx.Err() != nil {
			return last
		}
	}
}
