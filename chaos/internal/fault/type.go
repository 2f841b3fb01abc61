package fault

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// Type describes a fault type. A simple fault type, such as Pause, sets only Kind, Does, Uses, Impact, Draws and New.
type Type struct {
	Kind   Kind   // name in a schedule
	Does   string // description for `raftlab list`, in one line
	Params []Param
	Impact Impact
	New    func() Action // returns a new Action for each injection

	// Target is the default target. If the default target is empty, a schedule must name a target.
	Target Target
	// Draws lists the faults of this type that random schedules can contain, such as "crash leader". Each chosen fault stays in
	// force for 2.5 s to 4 s.
	Draws []string
	Uses  Uses // what the backend and the system must support; nil if any of them supports the fault
	// Services is true if targets can also be services that are not nodes: see Record.Services.
	Services bool
	// Check returns an error for mistakes that the limits in Params cannot exclude, such as a jitter longer than the delay.
	Check func(Fault) error
	// Excludes lists faults that must not hit the same node at the same time as this fault, because one of the two would have no
	// effect. Two faults that stop processes exclude each other without an entry here, and so do two faults of a disk.
	Excludes []Kind
	// Timeout limits the duration of the injection. The heal has the same limit. Zero means one minute, because even a partition
	// may have to start a container for its agent.
	Timeout time.Duration
}

// Action injects one fault, heals it and checks its evidence. One goroutine calls the methods in the order of their declaration.
// Heal is called even if Apply failed, because the fault may be partly in force. Heal may be called more than once.
type Action interface {
	Apply(ctx context.Context, i *Injection) error
	Heal(ctx context.Context, i *Injection) error
	// Verify compares the observations with the expected effect of the fault. Verify reads nothing from the cluster, so a test can
	// call Verify with invented observations. It must call Findings.At or Findings.MetAt for each target.
	Verify(i *Injection, f *Findings)
}

// Observer is an Action that reads additional evidence, such as packet counters, while the fault is in force. The process states
// are already in i.Seen.
type Observer interface {
	Observe(ctx context.Context, i *Injection) error
}

// Acting is an Action that changes the cluster step by step, such as a rolling restart. The fault stays in force until Act
// returns. ctx ends when the run is interrupted.
type Acting interface {
	Act(ctx context.Context, i *Injection) error
}

// Preparer is an Action that reads data from the cluster before the fault begins.
type Preparer interface {
	Prepare(ctx context.Context, i *Injection) error
}

var types = map[Kind]Type{}

// Register adds a fault type. Call Register in an init function. Register panics if the name is already registered or a required
// field is missing.
func Register(t Type) {
	if _, taken := types[t.Kind]; taken || t.Kind == "" || t.New == nil || t.Does == "" {
		panic(fmt.Sprintf("chaos: fault type %q is registered already, or is not complete", t.Kind))
	}
	for _, p := range t.Params {
		if _, _, err := p.parse(p.Default); err != nil {
			panic(fmt.Sprintf("chaos: fault type %q: %v", t.Kind, err))
		}
	}
	types[t.Kind] = t
}

// Types returns the registered types, sorted by name.
func Types() []Type {
	return slices.SortedFunc(maps.Values(types), func(a, b Type) int { return cmp.Compare(a.Kind, b.Kind) })
}

// Kinds returns the names of the registered types, sorted.
func Kinds() []Kind { return slices.Sorted(maps.Keys(types)) }

// Type returns the fault type with this name. Type panics if the name is not registered. Every fault that ParseFault returns has
// a registered name.
func (k Kind) Type() Type {
	t, known := types[k]
	if !known {
		panic("chaos: fault type " + string(k) + " is not registered")
	}
	return t
}

// Uses returns the abilities that the backend needs for a fault, and an error if the system lacks something. If the system is nil,
// only the backend matters.
type Uses func(Fault, harness.System) ([]control.Ability, error)

// PossibleOn returns an error that wraps harness.ErrUnsupported if the backend or the system does not support the fault. If the system
// is nil, only the backend is checked.
func (f Fault) PossibleOn(ctx context.Context, b control.Able, s harness.System) error {
	uses := f.Kind.Type().Uses
	if uses == nil {
		return nil
	}
	abilities, lacking := uses(f, s)
	for _, a := range abilities {
		if err := b.Can(ctx, a); err != nil {
			return err
		}
	}
	return lacking
}

// Supports is PossibleOn for a cluster that exists.
func (f Fault) Supports(c harness.Cluster, s harness.System) error {
	return cmp.Or(f.PossibleOn(context.Background(), control.AbleOf(c), s), f.lacksStatus(s))
}

// uses is for faults that any system supports.
func uses(abilities ...control.Ability) Uses {
	return func(Fault, harness.System) ([]control.Ability, error) { return abilities, nil }
}

// usesSystem is for faults that need the optional interface C of the system, such as harness.Failpointer. The parameter `offers`
// describes this interface in error messages, for example as "gofail failpoints".
func usesSystem[C any](offers string, abilities ...control.Ability) Uses {
	return func(_ Fault, s harness.System) ([]control.Ability, error) {
		if s == nil {
			return abilities, nil
		}
		if _, ok := harness.Capability[C](s); !ok {
			return abilities, fmt.Errorf("%s has no %s (%v): %w", s.Name(), offers, reflect.TypeFor[C](), harness.ErrUnsupported)
		}
		return abilities, nil
	}
}

// usesLinks is for faults of links. Local processes may connect to each other without the proxy of the lab.
func usesLinks(abilities ...control.Ability) Uses {
	return func(_ Fault, s harness.System) ([]control.Ability, error) {
		if s == nil {
			return abilities, nil
		}
		if p, ok := harness.Capability[harness.Proxier](s); ok && !p.UsesPeerProxy() {
			return append([]control.Ability{control.DirectLinks}, abilities...), nil
		}
		return abilities, nil
	}
}

// Bars reports whether a fault of the type `next` must not begin at a node while f is in force there. This is Kind.Excludes, except that
// a disk that is only a little slow is the background for other faults.
func (f Fault) Bars(next Kind) bool {
	if f.background() && next.DiskHarm() != SlowSyncs && next != ClockSkew {
		if next == BitFlip || next.Type().Impact.Members == Unchanged {
			return false
		}
	}
	return next.Excludes(f.Kind)
}

// Excludes reports whether faults of these two types must not hit the same node at the same time. For example, client-cut would
// prevent the reads from an isolated leader that the coverage check requires.
func (k Kind) Excludes(other Kind) bool {
	a := k.Type()
	b := other.Type()

	listed := slices.Contains(a.Excludes, other) || slices.Contains(b.Excludes, k)
	bothStop := a.Impact.StopsProcess() && b.Impact.StopsProcess()
	bothAtDisk := a.Impact.Disk != IntactDisk && b.Impact.Disk != IntactDisk
	hidesStaleLeader := func(clients, leader Impact) bool { return clients.Clients && leader.StaleLeader() }
	return listed || bothStop || bothAtDisk || hidesStaleLeader(a.Impact, b.Impact) || hidesStaleLeader(b.Impact, a.Impact)
}
