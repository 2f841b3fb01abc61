package starter

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// own reports whether the service runs a program that raftlab does not know, and that serves no other one, such as an API or a worker.
func (s Service) own() bool {
	return kindOf(s).name == unknown.name && !s.is(slices.Concat(helpers, coordinators)) && !s.awaited && !s.idle()
}

// uses reports whether the service depends on one of the others, or names it in a setting.
func (s Service) uses(others []Service) bool {
	return slices.ContainsFunc(others, func(other Service) bool {
		return other.Name != s.Name && !other.awaited && mentions(s.allSettings(), other)
	})
}

// usersOf returns the user's own services that use one of the others, and are none of them.
func usersOf(others, services []Service) []Service {
	return slices.DeleteFunc(slices.Clone(services), func(s Service) bool {
		return !s.own() || slices.Contains(namesOf(others), s.Name) || !s.uses(others)
	})
}

// replicated reports whether the files show that services of one kind form a cluster. One image alone does not show this: the API and the
// workers of an application share one too, and so do two separate caches.
func replicated(group, services []Service) bool {
	if len(group) < 2 {
		return false
	}

	numbered := !slices.ContainsFunc(group, func(s Service) bool { return s.series() != group[0].series() })
	if kindOf(group[0]).name != unknown.name {
		alwaysReplicates := !slices.Contains(withoutFailover, group[0].imageName())
		return linked(group, services) || failsOver(group, services) || numbered && alwaysReplicates
	}

	if !numbered {
		joined := samePrograms(group) && slices.ContainsFunc(group, func(s Service) bool { return s.joins(group) })
		series := longestSeries(group) // the image may also have a monitor for these nodes
		return joined || len(series) >= 3 && replicated(series, services)
	}
	peers := slices.ContainsFunc(group, func(s Service) bool { return s.uses(group) })
	return peers || !keepsDataElsewhere(group, services)
}

func longestSeries(group []Service) (longest []Service) {
	for _, first := range group {
		series := slices.DeleteFunc(slices.Clone(group), func(s Service) bool { return s.series() != first.series() })
		if len(series) > len(longest) {
			longest = series
		}
	}
	return longest
}

// joins reports whether a setting for replication, such as --join or PEERS, names another service of the group.
func (s Service) joins(group []Service) bool {
	for line := range strings.Lines(s.settings() + "\n" + s.replicationVariables()) {
		namesOther := func(other Service) bool { return other.Name != s.Name && mentions(line, other) }
		if replicationWord.MatchString(line) && slices.ContainsFunc(group, namesOther) {
			return true
		}
	}
	return false
}

// keepsDataElsewhere reports whether the services use a database or a broker, as the replicas of an API or of a worker do.
func keepsDataElsewhere(group, services []Service) bool {
	stores := slices.DeleteFunc(slices.Clone(services), func(s Service) bool {
		k := kindOf(s)
		return k.helper || k.name == unknown.name && !s.is(otherStores) || slices.Contains(namesOf(group), s.Name)
	})
	return slices.ContainsFunc(group, func(s Service) bool {
		s.Command, s.Entrypoint = "", "" // a node of a cluster may only wait for a database there
		return s.uses(stores)
	})
}

// samePrograms reports whether the commands of the services begin with the same words. Options and numbers differ between any nodes.
func samePrograms(group []Service) bool {
	program := func(s Service) string {
		words := strings.Fields(s.Entrypoint + " " + s.Command)
		end := slices.IndexFunc(words, func(word string) bool {
			return strings.HasPrefix(word, "-") || strings.ContainsAny(word, "0123456789") || strings.Contains(word, s.Name)
		})
		if end >= 0 {
			words = words[:end]
		}
		for _, role := range []string{"--configsvr", "--shardsvr"} { // the two kinds of servers in a sharded MongoDB
			if strings.Contains(s.Command, role) {
				words = append(words, role)
			}
		}
		return strings.Join(words, " ")
	}
	return !slices.ContainsFunc(group, func(s Service) bool { return program(s) != program(group[0]) })
}

// isApplication reports whether the project is an application. This is the rule, unless the files show replication, or the project has
// nothing but databases for which init has a client.
func isApplication(services []Service) bool {
	groups := candidates(services, helpers)
	hasOwn := slices.ContainsFunc(services, Service.own)
	isCluster := func(group []Service) bool {
		servesOthers := hasOwn && (kindOf(group[0]).helper || group[0].is(coordinators))
		return replicated(group, services) && !servesOthers
	}
	if slices.ContainsFunc(groups, isCluster) {
		return false
	}

	hasOtherProgram := slices.ContainsFunc(groups, func(group []Service) bool {
		return kindOf(group[0]).name == unknown.name && !group[0].is(coordinators)
	})
	buildsOtherProgram := slices.ContainsFunc(services, func(s Service) bool { return s.Build != "" && kindOf(s).name == unknown.name })
	onlyHelpers := len(groups) == 0 && len(services) > 1
	return hasOtherProgram || buildsOtherProgram || onlyHelpers
}

// proposeApplication returns a proposal whose examples name services of the project.
func proposeApplication(services []Service) Proposal {
	p := Proposal{System: "an application", Application: true, Known: true}
	var databases []Service
	for _, group := range candidates(services, helpers) {
		if kindOf(group[0]).name != unknown.name {
			databases = append(databases, group[0])
		}
	}
	for _, s := range services {
		if !s.awaited {
			p.Others = append(p.Others, s.Name)
		}
		if s.own() && (p.loadAt == "" || len(s.Ports) > 0) {
			p.loadAt = s.Name
		}
	}
	p.loadAt = cmp.Or(p.loadAt, services[0].Name)
	if len(databases) == 0 {
		return p
	}
	p.Nodes = []string{databases[0].Name}
	if kindOf(databases[0]).name == "PostgreSQL" {
		p.sqlAt = databases[0].Name
	}
	return p
}

// applicationSection returns a section that changes nothing, with the fields for a load and invariants as comments.
func (p Proposal) applicationSection() string {
	always, eventually := p.loadAt+": ./list-double-charges.sh", p.loadAt+": ./list-unshipped-orders.sh"
	if p.sqlAt != "" {
		psql := p.sqlAt + ": psql -U postgres -Atc "
		always = psql + `"select order_id from charges group by 1 having count(*) > 1"`
		eventually = psql + `"select id from orders where state = 'paid'"`
	}
	profile := ""
	if p.Profile != "" {
		quoted, _ := yaml.Marshal(p.Profile) // cannot fail for a string
		profile = "  profile: " + string(quoted)
	}
	return fmt.Sprintf(`# For `+"`raftlab hunt .`"+`. Docker Compose ignores this section.
%s:
  about: an application
%s  # A hunt checks that every service recovers from each fault. To check your data too, edit these lines (see raftlab help applications).
  # load:  # runs repeatedly during the faults, in this service's image, with a new RAFTLAB_ID each time
  #   %s: ./buy.sh
  # always:  # checked during and after the run; the command must exit with 0, and any output is a violation
  #   charged once:
  #     %s
  # eventually:  # checked after each fault, while the load is paused
  #   paid orders ship:
  #     %s
`, field, profile, p.loadAt, always, eventually)
}
