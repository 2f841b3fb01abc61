package starter

import (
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

// replicated reports whether services of one kind form a cluster. One image alone does not show this: the API and the workers of an
// application share one too, and so do two separate caches.
func replicated(group, services []Service) bool {
	if len(group) < 2 {
		return false
	}
	if kindOf(group[0]).name != unknown.name {
		return linked(group, services) || failsOver(group, services) || !slices.Contains(withoutFailover, group[0].imageName())
	}
	numbered := !slices.ContainsFunc(group, func(s Service) bool { return s.series() != group[0].series() })
	peers := slices.ContainsFunc(group, func(s Service) bool { return s.uses(group) })
	keepsDataElsewhere := slices.ContainsFunc(group, func(s Service) bool {
		s.Command, s.Entrypoint = "", "" // a node of a cluster may only wait for a database there
		return s.uses(slices.DeleteFunc(slices.Clone(services), func(other Service) bool {
			return kindOf(other).name == unknown.name || kindOf(other).helper
		}))
	})
	if keepsDataElsewhere {
		return numbered && peers
	}
	alike := !slices.ContainsFunc(group, func(s Service) bool { return s.Entrypoint+s.Command != group[0].Entrypoint+group[0].Command })
	return numbered || alike || samePrograms(group) && (linked(group, services) || failsOver(group, services)) || peers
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

// isApplication reports whether the project has no cluster, but own services that use other ones.
func isApplication(services []Service) bool {
	groups := candidates(services, helpers)
	if slices.ContainsFunc(groups, func(group []Service) bool { return replicated(group, services) && !kindOf(group[0]).helper }) {
		return false
	}
	used := slices.DeleteFunc(slices.Concat(groups...), func(s Service) bool { return kindOf(s).helper || s.is(coordinators) })
	return slices.ContainsFunc(services, func(s Service) bool { return s.own() && s.uses(used) })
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
	return fmt.Sprintf(`# For `+"`raftlab hunt .`"+`; docker compose ignores this section.
%s:
  about: an application
%s  # A hunt checks that all services work again after each fault. To check the data too, adapt these lines: raftlab help applications
  # load: {%s: ./buy.sh}  # again and again during the faults, in the image of this service; RAFTLAB_ID is new each time
  # always:  # during the run and at its end; the command must exit with 0, and its output is the violation
  #   charged once: {%s}
  # eventually:  # after the heal, when the load has stopped
  #   paid orders ship: {%s}
`, field, profile, p.loadAt, always, eventually)
}
