package fault

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// Outcome says whether a fault took effect.
type Outcome string

const (
	Verified      Outcome = "installed"     // the fault took effect and was healed
	Skipped       Outcome = "skipped"       // the fault did not take effect
	Indeterminate Outcome = "indeterminate" // the lab cannot tell whether the fault took effect
	// Unmet means that the fault was in place and was healed, but met no packet or call. Only a brief fault can have this outcome, or one
	// during which other faults stopped nodes, links or clients, or a chain of leaders whose situation did not arise.
	Unmet Outcome = "unmet"
)

// Word returns the outcome as reports show it, such as "verified".
func (o Outcome) Word() string {
	switch o {
	case Verified:
		return "verified"
	case Indeterminate:
		return "not verified"
	case Unmet:
		return "had no effect"
	}
	return string(o)
}

// Evidence shows whether a fault took effect. The check `every fault proven` gives the verdict UNKNOWN unless every fault has the
// outcome Verified or Unmet, and at least one is Verified.
type Evidence struct {
	Outcome Outcome  `json:"outcome"`
	Says    string   `json:"says,omitempty"`    // what was observed, or what is missing
	Missing []string `json:"missing,omitempty"` // the reasons why the outcome is not Verified
	Dropped uint64   `json:"dropped,omitempty"` // how many packets this fault dropped, or chunks of bytes if a proxy dropped them
	// Short is Says without the ids of processes, or empty if there is nothing to leave out.
	Short string `json:"short,omitempty"`
	// Waits is true if the changed clock made nodes wait too long or too briefly; a clock that is really wrong would not.
	Waits bool `json:"waits,omitempty"`
	// Unreached is true if the fault waited in vain for a file system call, and then ended the nodes anyway.
	Unreached bool `json:"unreached,omitempty"`
	// At lists the targets at which the lab has observed the fault.
	At []string `json:"observed_at,omitempty"`
	// Harm says what a disk fault did to which file.
	Harm []string `json:"harm,omitempty"`
	// IgnoresTerm is true if a target did not end in time after its stop signal, so that the lab killed it.
	IgnoresTerm bool `json:"ignores_term,omitempty"`
	// Breach says how the store has contradicted its operator's guide during the fault.
	Breach string `json:"breach,omitempty"`
	// CutsPower is true if a step of the fault has cut the power of a node.
	CutsPower bool `json:"cuts_power,omitempty"`
}

// Observations are the process states that every fault needs as evidence. The process states come from the kernel or the
// container engine, never from a node. The Action of the fault stores all other readings, such as packet counters.
type Observations struct {
	Relayed               bool // the nodes connect to each other through a proxy of the lab
	Before, During, After map[string]harness.Probe
	// HeldBefore lists the nodes that may already be stopped by another fault when this fault begins. HeldAfter lists the nodes that
	// may still be stopped by another fault when the heal of this fault is complete.
	HeldBefore, HeldAfter []string
	Gone                  []string // nodes that were removed from the cluster during the fault
	ApplyError, HealError string
	Behind                string // says which new node has not caught up in time; empty if all have
	Unsupported           bool   // the backend or the system does not support this fault
	// Hushed is true if other faults have stopped nodes, links or clients during this fault or just before it, and never left it
	// alone for long.
	Hushed bool
}

// DropUnit names what the cluster counts when a cut link drops traffic, for example "packets".
func DropUnit(c harness.Cluster) string { return dropUnit(control.Relayed(c)) }

func dropUnit(relayed bool) string {
	if relayed { // the proxy of the lab knows no packets
		return "TCP chunks and connections"
	}
	return "packets"
}

// Probe reads the process state of each node. If one node fails, Probe continues with the next node.
func Probe(ctx context.Context, c harness.Cluster, nodes []string) (map[string]harness.Probe, error) {
	read := make(map[string]harness.Probe, len(nodes))
	return read, each(nodes, "probe", func(node string) error {
		p, err := c.Probe(ctx, node)
		if err == nil {
			read[node] = p
		}
		return err
	})
}

// Findings collects the observations of Verify, and the evidence that is missing. A fault is proven only if At or MetAt has recorded an
// observation at each of its targets.
//
// If an Action calls neither of them, a Require or Met that holds counts as an observation at each target among its arguments.
type Findings struct {
	at        map[string]bool // for each target that At or MetAt has looked at: whether all of these observations held
	named     []string        // the arguments of the calls of Require and Met that held
	missing   []string
	unmet     []string
	skipped   []string
	seen      []string
	harm      []string
	ids       map[int]string // of processes, by position in seen
	dropped   uint64
	waits     bool
	unreached bool
	breach    string
	cutsPower bool
	quiet     bool // there may have been no traffic
}

// Require records missing evidence if ok is false.
func (f *Findings) Require(ok bool, format string, args ...any) {
	if !ok {
		f.missing = append(f.missing, fmt.Sprintf(format, args...))
	}
	f.name(ok, args)
}

// At is Require for the observation that shows the fault at one target.
func (f *Findings) At(target string, seen bool, format string, args ...any) {
	f.look(target, seen)
	f.Require(seen, format, args...)
}

// MetAt is Met for the observation that shows the fault at one target.
func (f *Findings) MetAt(target string, seen bool, format string, args ...any) {
	f.look(target, seen)
	f.Met(seen, format, args...)
}

// ofCluster records an observation for a fault whose only possible target is the whole cluster. The caller says what is missing.
func (f *Findings) ofCluster(nodes []string, seen bool) {
	for _, node := range nodes {
		f.look(node, seen)
	}
}

func (f *Findings) look(target string, seen bool) {
	if f.at == nil {
		f.at = map[string]bool{}
	}
	held, looked := f.at[target]
	f.at[target] = seen && (held || !looked)
}

func (f *Findings) name(held bool, args []any) {
	for _, arg := range args {
		name, isText := arg.(string)
		if held && isText {
			f.named = append(f.named, name)
		}
	}
}

// requireEach keeps the rule that evidence is an observation at each target. It returns the targets that have one.
func (f *Findings) requireEach(targets []string) (observed []string) {
	missing, unmet := len(f.missing) > 0, len(f.unmet) > 0
	f.Require(len(targets) > 0, "the fault has no target")
	for _, target := range targets {
		seen, looked := f.at[target]
		if seen || f.at == nil && slices.Contains(f.named, target) {
			observed = append(observed, target)
		} else if !missing && !(looked && unmet) { // otherwise the evidence already says what it lacks
			f.Require(false, "nothing was observed at %s", target)
		}
	}
	return observed
}

// Met is like Require, for evidence that needs traffic, such as a dropped packet or a refused call: see Unmet.
func (f *Findings) Met(ok bool, format string, args ...any) {
	if !f.quiet {
		f.Require(ok, format, args...)
	} else if !ok {
		f.unmet = append(f.unmet, fmt.Sprintf(format, args...))
	}
	f.name(ok, args)
}

// Skip records a reason why the lab counts the fault as skipped.
func (f *Findings) Skip(format string, args ...any) {
	f.skipped = append(f.skipped, fmt.Sprintf(format, args...))
}

// Say records an observation.
func (f *Findings) Say(format string, args ...any) {
	f.seen = append(f.seen, fmt.Sprintf(format, args...))
}

// sayHarm is Say for an observation that the story of a failure has too.
func (f *Findings) sayHarm(format string, args ...any) {
	f.Say(format, args...)
	f.harm = append(f.harm, f.seen[len(f.seen)-1])
}

// identify continues the last observation with the ids of processes, which only the report shows.
func (f *Findings) identify(format string, args ...any) {
	if f.ids == nil {
		f.ids = map[int]string{}
	}
	f.ids[len(f.seen)-1] = fmt.Sprintf(format, args...)
}

func (f *Findings) observations() string {
	all := slices.Clone(f.seen)
	for n := range all {
		all[n] += f.ids[n]
	}
	return strings.Join(all, ", ")
}

func (f *Findings) Dropped(n uint64) { f.dropped += n }

// checkTargets requires that the injection and the heal returned no error. It also requires that each target ran before the fault
// and is not paused after the heal, unless another fault has stopped the target. If a target has ended, that may be the effect of the
// fault, and the checks of the run judge it.
func checkTargets(nodes []string, o Observations) *Findings {
	f := &Findings{}
	for _, node := range nodes {
		before, probed := o.Before[node]
		f.Require(probed, "%s could not be probed before the fault", node)
		if probed && before.State != harness.Running && !slices.Contains(o.HeldBefore, node) {
			f.Skip("%s was not running before the fault (state: %s)", node, before.State)
		}
		if slices.Contains(o.Gone, node) {
			continue // the process ended when the node was removed
		}
		after, probed := o.After[node]
		f.Require(probed, "%s could not be probed after the fault", node)
		switch {
		case !probed, after.State == harness.Running, slices.Contains(o.HeldAfter, node):
		case after.State == harness.Exited:
			f.Say("after the heal, %s had exited with code %d", node, after.Exit)
		default:
			f.Require(false, "%s was not running after the heal (state: %s)", node, after.State)
		}
	}
	if o.Unsupported {
		f.Skip("%s", o.ApplyError)
		return f
	}
	f.Require(o.ApplyError == "", "injection failed: %s", o.ApplyError)
	f.Require(o.HealError == "", "heal failed: %s", o.HealError)
	return f
}

func (f *Findings) evidence() Evidence {
	e := Evidence{Outcome: Verified, Says: f.observations(), Dropped: f.dropped, Waits: f.waits, Unreached: f.unreached, Harm: f.harm}
	e.Breach = f.breach
	e.CutsPower = f.cutsPower

	switch {
	case len(f.skipped) > 0:
		e.Outcome, e.Missing = Skipped, f.skipped
	case len(f.missing) > 0:
		e.Outcome = Indeterminate
		e.Missing = append(f.missing, f.unmet...)
	case len(f.unmet) > 0:
		e.Outcome, e.Missing = Unmet, f.unmet
	}

	if e.Outcome != Verified {
		e.Says = strings.Join(e.Missing, "; ")
	} else if len(f.ids) > 0 {
		e.Short = strings.Join(f.seen, ", ")
	}
	if (e.Outcome == Indeterminate || e.Outcome == Unmet) && len(f.seen) > 0 {
		e.Says += "; observed: " + f.observations()
	}
	return e
}
