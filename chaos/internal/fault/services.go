package fault

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"regexp"
	"slices"
	"strings"

	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// A service is a part of the cluster that is not a node, such as the etcd in which Patroni elects its leader (control.Accompanied).
// A node that is isolated must not reach the services either. Otherwise, an isolated leader would continue through them.

// fromParam selects what a partition separates from its targets. Link faults have a parameter with the same name: see linkParams.
var fromParam = Param{Name: "from", Unit: Text, Default: "all",
	Means: "what the targets are isolated from: all other nodes and services, only the other `nodes`, " +
		"the `leader`, a `follower`, or names such as db2 or etcd*"}

// checkFrom refuses names that match nothing, such as from=half.
func checkFrom(f Fault) error {
	from := f.Word(fromParam.Name)
	if text, given := f.Params[fromParam.Name]; given {
		from = text
	}

	if role := Target(from); role == Leader || role == Follower {
		if role == Leader && f.Target == Leader {
			return errors.New("the leader has no link to itself; use from=follower")
		}
		return nil
	}

	for name := range strings.SplitSeq(from, ",") {
		_, err := path.Match(name, "")
		isRole := slices.Contains(Targets, Target(name)) && from != "all"
		if err != nil || !rolePattern.MatchString(name) || isRole {
			known := "all, nodes, leader, follower"
			if f.Kind.Type().Impact.BadLinks {
				known += ", clients"
			}
			return fmt.Errorf("from=%s is none of %s, or names such as db2,db3 or etcd*", from, known)
		}
	}
	return nil
}

// Aim selects the targets of f. In the returned fault, from=leader or from=follower is replaced by the name of a node.
func (f Fault) Aim(v View, rng *rand.Rand) (aimed Fault, nodes []string, err error) {
	role := Target(f.Params[fromParam.Name])
	if role == Leader && !v.LeaderHidden { // a random target must be another node
		v.Barred = maps.Collect(maps.All(v.Barred))
		if f.Target.Names() == nil && f.Target != All && f.Target != LeaderMinority {
			v.Barred[v.Leader] = "the other end of the link is"
		}
	}

	if nodes, err = f.Target.Resolve(v, rng); err != nil || role != Leader && role != Follower {
		return f, nodes, err
	}

	v.Lost = sets.Union(v.Lost, nodes)
	v.Barred = nil
	other, err := role.Resolve(v, rng)
	if err != nil {
		return f, nil, err
	}

	f.Params = maps.Clone(f.Params)
	f.Params[fromParam.Name] = string(Named(other))
	return f, nodes, nil
}

// surroundings returns the targets, and everything from which the fault isolates them.
func (f Fault) surroundings(nodes, members, services []string) []string {
	everything := sets.Union(sets.Union(members, services), nodes)
	if !f.Kind.Type().has(fromParam.Name) {
		return everything
	}
	switch from := f.Word(fromParam.Name); from {
	case "all":
		return everything
	case "nodes":
		return sets.Union(members, nodes)
	default:
		names := strings.Split(from, ",")
		return slices.DeleteFunc(everything, func(other string) bool { return !slices.Contains(nodes, other) && !matches(names, other) })
	}
}

func (t Type) has(param string) bool {
	return slices.ContainsFunc(t.Params, func(p Param) bool { return p.Name == param })
}

// matches reports whether a name or a pattern such as db* matches the node.
func matches(names []string, node string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		match, _ := path.Match(name, node) // no error, because ParseTarget and checkFrom refuse invalid patterns
		return match
	})
}

// reaches returns an error if the fault has no target, or if it needs a node and one of the targets is a service.
func (f Fault) reaches(targets, members []string) error {
	services := sets.Except(targets, members)
	why := ""
	switch {
	case len(targets) == 0:
		return fmt.Errorf("%w: %s has no target", ErrTarget, f.Kind.printed())
	case len(services) == 0:
		return nil
	case !f.Kind.Type().Services:
	case f.HitsClients():
		why = "; the lab's clients connect only to nodes"
	case f.BreaksDisk():
		why = "; only nodes have simulated disks"
	case f.Kind == Crash && f.Word("during") == "snapshot":
		why = "; the lab can request snapshots only from nodes"
	default:
		return nil
	}
	return fmt.Errorf("%w: %s is not possible at %s, which is a service, not a node%s", ErrTarget, f.Kind.printed(), strings.Join(services, " "), why)
}

var replicaSuffix = regexp.MustCompile(`-(\d+|\*)$`)

// Avoids returns an error if the fault names a bystander, as a target or as the other end of its links. A pattern that also matches
// something else does not count. The parameter `reachable` lists the nodes and services that faults can hit.
func (f Fault) Avoids(bystanders map[string]control.Bystander, reachable []string) error {
	names := f.Target.Names()
	if f.Kind.Type().has(fromParam.Name) && f.Word(fromParam.Name) != "nodes" && !f.HitsClients() {
		names = append(names, Target(f.Word(fromParam.Name)).Names()...)
	}
	for _, name := range names {
		selects := func(other string) bool { return matches([]string{name}, other) }
		for _, bystander := range slices.Sorted(maps.Keys(bystanders)) {
			// A bystander that does not run has only the name of its service, and not those of its replicas.
			if (selects(bystander) || replicaSuffix.ReplaceAllString(name, "") == bystander) && !slices.ContainsFunc(reachable, selects) {
				return fmt.Errorf("%w %s: no fault can hit the service %s, because %s",
					ErrTarget, name, bystander, bystanders[bystander].Why)
			}
		}
	}
	return nil
}

// checkSurroundings returns an error if the fault must cut its targets off from something that does not exist.
func (f Fault) checkSurroundings(members, services []string) error {
	if !f.Kind.Type().has(fromParam.Name) || slices.Contains([]string{"all", "nodes"}, f.Word(fromParam.Name)) || f.HitsClients() {
		return nil
	}
	for name := range strings.SplitSeq(f.Word(fromParam.Name), ",") {
		everything := sets.Union(members, services)
		if !slices.ContainsFunc(everything, func(other string) bool { return matches([]string{name}, other) }) {
			return fmt.Errorf("%w %s: from=%s: there is no %s among %s",
				ErrTarget, f.Target, f.Word(fromParam.Name), name, strings.Join(everything, " "))
		}
	}
	return nil
}

// touches reports whether a fault with this effect stops a service, or cuts a link of a service.
func (e Effect) touches(services []string) bool {
	return slices.ContainsFunc(e.Down, func(node string) bool { return slices.Contains(services, node) }) ||
		slices.ContainsFunc(e.Cut, func(l control.Link) bool {
			return slices.Contains(services, l.From) || slices.Contains(services, l.To)
		})
}

// served reports whether the member reaches a majority of the services of each kind. The lab does not know which services the store
// needs, so it requires nothing from a member that lost one kind. Names that differ only in their numbers, such as etcd1 and etcd2,
// are of one kind.
func (e Effect) served(member string) bool {
	all, reached := map[string]int{}, map[string]int{}
	for _, service := range e.Services {
		kind := strings.TrimRight(service, "0123456789-_.")
		all[kind]++
		if e.connects(member, service) {
			reached[kind]++
		}
	}
	for kind, n := range all {
		if 2*reached[kind] <= n {
			return false
		}
	}
	return true
}

// connects reports whether both run, and can exchange messages.
func (e Effect) connects(a, b string) bool {
	return !slices.Contains(e.Down, a) && !slices.Contains(e.Down, b) &&
		!slices.Contains(e.Cut, control.Link{From: a, To: b}) && !slices.Contains(e.Cut, control.Link{From: b, To: a})
}
