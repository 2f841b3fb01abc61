package fault

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/sets"
	"raftlab/internal/text/suggest"
)

// Target selects the nodes that a fault hits: a word such as leader, or node names such as n1,n3. When the fault begins, Resolve
// replaces the word by node names.
type Target string

const (
	One      Target = "one"      // a random node
	Minority Target = "minority" // as many nodes as can fail while the others are a majority
	Half     Target = "half"     // half of the nodes, rounded down
	Majority Target = "majority" // the smallest majority of the nodes
	Leader   Target = "leader"   // the leader when the fault begins
	Follower Target = "follower" // a random follower
	// LeaderMinority is the leader and one follower, if the other nodes are still a majority. In a cluster of three nodes,
	// LeaderMinority selects only the leader.
	LeaderMinority Target = "leader-minority"
	All            Target = "all" // all nodes

	Same  Target = "same"  // the nodes that the previous fault of the schedule hit; Idle does not count
	Other Target = "other" // a random node that the previous fault did not hit
)

// Targets lists the target words, which select nodes by their role or at random.
var Targets = []Target{One, Minority, Half, Majority, Leader, Follower, LeaderMinority, All, Same, Other}

// ErrTarget is wrapped by every error about a target.
var ErrTarget = errors.New("target")

// NodeName matches names such as n1, db1 or etcd-0. The last character of a node name must be a digit, so that misspelt target
// words do not match.
var NodeName = regexp.MustCompile(`^[a-zA-Z][\w.-]*[0-9]$`)

// rolePattern matches the name of a service of a compose project, or a pattern such as db* or [l]eader.
var rolePattern = regexp.MustCompile(`^([a-zA-Z*]|\[[\w.]\])[\w.*-]*$`)

// Named returns the target that selects exactly these nodes or services. A name that a schedule would read as a word, or refuse as a
// misspelt one, becomes a pattern that matches only this name, such as [l]eader.
func Named(nodes []string) Target {
	names := slices.Clone(nodes)
	for n, name := range names {
		t, err := ParseTarget(name)
		reserved := name == "nodes" || name == ofClients
		misread := err != nil || t.Names() == nil || reserved
		if name != "" && misread {
			names[n] = "[" + name[:1] + "]" + name[1:]
		}
	}
	return Target(strings.Join(names, ","))
}

// ParseTarget accepts a word of Targets, or a list of node names and patterns.
func ParseTarget(s string) (Target, error) {
	if slices.Contains(Targets, Target(s)) {
		return Target(s), nil
	}
	names := strings.Split(s, ",")
	for i, name := range names {
		if !NodeName.MatchString(name) && (resemblesTarget(name) || !rolePattern.MatchString(name)) {
			hint := suggest.Hint(s, humanize.Strings(Targets),
				"use "+humanize.List(Targets)+", nodes such as n1,n3, or services such as db*")
			if resemblesTarget(name) && rolePattern.MatchString(name) {
				hint += fmt.Sprintf(" (a service with this name is [%s]%s)", name[:1], name[1:])
			}
			return "", fmt.Errorf("unknown %w %q; %s", ErrTarget, s, hint)
		}
		if slices.Contains(names[:i], name) {
			return "", fmt.Errorf("%w %q names %s twice", ErrTarget, s, name)
		}
	}
	return Target(s), nil
}

// resemblesTarget reports whether a name may be a misspelling of one of Targets.
func resemblesTarget(name string) bool {
	return !strings.ContainsAny(name, "*[") && len(suggest.Words(name, humanize.Strings(Targets))) > 0
}

// View is the state of the cluster from which Resolve selects nodes.
type View struct {
	Members []string // in a fixed order
	// Services lists the services of the cluster that are not nodes. Only their names select them, never a word such as `one`.
	Services []string
	Leader   string // empty if there is no leader
	// Lost lists members that cannot reach a majority because of faults in force. A random target never selects them.
	Lost []string
	// Barred contains the members on which the new fault would have no effect. The value for each member is the reason.
	Barred map[string]string
	// LeaderHidden is true if the system does not report its leader (harness.Inspector).
	LeaderHidden bool
	// Hits counts, for each member, the earlier faults with the same target. Resolve needs it only if LeaderHidden is true.
	Hits map[string]int
	// Machines contains the machine of each member if the new fault turns off whole machines. Otherwise Machines is nil.
	Machines map[string]string
	// Previous contains the nodes that the previous fault of the schedule hit.
	Previous []string
}

// WithNeighbors adds the members that run on the machines of the given nodes, because the fault ends these members too.
func (v View) WithNeighbors(nodes []string) ([]string, error) {
	var off []string
	for _, node := range nodes {
		off = append(off, v.Machines[node])
	}
	all := slices.Clone(nodes)
	for _, m := range v.Members {
		if machine := v.Machines[m]; machine == "" || !slices.Contains(off, machine) || slices.Contains(nodes, m) {
			continue
		}
		if why, barred := v.Barred[m]; barred {
			return nil, fmt.Errorf("%w %s: the fault would also hit %s on the same machine, where %s",
				ErrTarget, strings.Join(nodes, ","), m, why)
		}
		all = append(all, m)
	}
	return inOrder(sets.Union(v.Members, v.Services), all), nil
}

// Resolve returns the nodes that t selects now, in the order of v.Members. Resolve returns an error if t selects no node, because
// a fault without a target tests nothing. If the system does not report its leader, `leader` and `follower` select the node with
// the fewest Hits, so that such faults hit all nodes in turn.
func (t Target) Resolve(v View, rng *rand.Rand) ([]string, error) {
	n := len(v.Members)
	needsTwo := t == Follower || t == Half
	tooSmall := n == 1 && needsTwo
	noMinority := n <= 2 && t == Minority
	if tooSmall || noMinority {
		return nil, fmt.Errorf("%w %s selects no node in a cluster of %s", ErrTarget, t, humanize.Count(n, "node"))
	}

	free := v.free()
	if v.LeaderHidden && t.NeedsLeader() {
		rng.Shuffle(len(free), reflect.Swapper(free))
		slices.SortStableFunc(free, func(a, b string) int { return v.Hits[a] - v.Hits[b] })
		count := 1
		if t == LeaderMinority {
			count = max((n-1)/2, 1) - len(v.Lost)
		}
		if count < 1 || len(free) < count {
			return nil, tooFew(t, free)
		}
		return inOrder(v.Members, free[:count]), nil
	}

	if t.NeedsPrevious() && len(v.Previous) == 0 {
		return nil, fmt.Errorf("%w %s needs an earlier fault in the same schedule", ErrTarget, t)
	}
	switch t {
	case Same:
		return Named(v.Previous).Resolve(v, rng)
	case Other:
		return pick(t, sets.Except(free, v.Previous), 1, rng)
	case One:
		return pick(t, free, 1, rng)
	case Minority:
		return pick(t, free, (n-1)/2-len(v.Lost), rng)
	case Half:
		return pick(t, free, n/2, rng)
	case Majority:
		return pick(t, free, n/2+1, rng)
	case Follower:
		if v.Leader == "" {
			return nil, fmt.Errorf("%w %s: there is no leader, so the followers are unknown", ErrTarget, t)
		}
		return pick(t, sets.Without(free, v.Leader), 1, rng)
	}

	chosen, err := t.named(v, rng)
	if err != nil {
		return nil, err
	}
	for _, node := range chosen {
		if why, barred := v.Barred[node]; barred {
			return nil, fmt.Errorf("%w %s: %s at %s, so this fault would have no effect there", ErrTarget, t, why, node)
		}
	}
	return inOrder(sets.Union(v.Members, v.Services), chosen), nil
}

func (v View) free() []string {
	return slices.DeleteFunc(slices.Clone(v.Members), func(m string) bool {
		_, barred := v.Barred[m]
		return barred || slices.Contains(v.Lost, m)
	})
}

// named returns the nodes that All, Leader, LeaderMinority or a list of names selects, even if faults in force affect these nodes.
func (t Target) named(v View, rng *rand.Rand) ([]string, error) {
	switch t {
	case All:
		if len(v.Members) == 0 {
			return nil, fmt.Errorf("%w %s selects no node: the cluster has none", ErrTarget, t)
		}
		return v.Members, nil
	case Leader, LeaderMinority:
		if v.Leader == "" {
			return nil, fmt.Errorf("%w %s: there is no leader", ErrTarget, t)
		}

		chosen := []string{v.Leader}
		// Add a follower only if the other nodes are still a majority.
		others := sets.Without(v.free(), v.Leader)
		majorityStays := (len(v.Members)-1)/2-len(v.Lost) > 1
		if t == LeaderMinority && majorityStays && len(others) > 0 {
			chosen = append(chosen, others[rng.IntN(len(others))])
		}
		return chosen, nil
	}

	var chosen []string
	for _, name := range t.Names() {
		isNamed := func(node string) bool { return matches([]string{name}, node) }
		found := sets.Filter(v.Members, isNamed)
		if len(found) == 0 { // a pattern that matches nodes selects no services
			found = sets.Filter(v.Services, isNamed)
		}
		if len(found) == 0 {
			what := "node"
			if len(v.Services) > 0 {
				what = "node or service"
			}
			return nil, fmt.Errorf("%w %s: there is no %s %s among %s",
				ErrTarget, t, what, name, strings.Join(sets.Union(v.Members, v.Services), " "))
		}
		chosen = append(chosen, found...)
	}
	return chosen, nil
}

// Names returns the node names in a target, or nil if the target is a word such as leader.
func (t Target) Names() []string {
	if slices.Contains(Targets, t) || t == "" {
		return nil
	}
	return strings.Split(string(t), ",")
}

func pick(t Target, from []string, count int, rng *rand.Rand) ([]string, error) {
	if count < 1 || len(from) < count {
		return nil, tooFew(t, from)
	}
	var chosen []string
	for _, i := range rng.Perm(len(from))[:count] {
		chosen = append(chosen, from[i])
	}
	return inOrder(from, chosen), nil
}

func tooFew(t Target, free []string) error {
	return fmt.Errorf("%w %s selects no node: too few nodes are available (%d)", ErrTarget, t, len(free))
}

func inOrder(members, chosen []string) []string {
	return sets.Except(members, sets.Except(members, chosen))
}

// NeedsPrevious reports whether Resolve must know the nodes of the previous fault.
func (t Target) NeedsPrevious() bool { return t == Same || t == Other }

// NeedsLeader reports whether Resolve must know the leader.
func (t Target) NeedsLeader() bool { return t == Leader || t == Follower || t == LeaderMinority }
