package starter

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"raftlab/internal/text/suggest"
)

func namesOf(services []Service) (names []string) {
	for _, s := range services {
		names = append(names, s.Name)
	}
	return names
}

// chooseNodes selects the nodes among the services, unless the user has named them. The doubt is empty if the files decide the choice.
func chooseNodes(services []Service, named []string) (nodes []Service, doubt string, err error) {
	names := namesOf(services)
	if len(names) == 0 {
		return nil, "", errors.New("the compose file has no services")
	}
	for _, pattern := range named {
		if !slices.ContainsFunc(names, func(name string) bool { return matches(pattern, name) }) {
			if strings.ContainsAny(pattern, "*?[") {
				return nil, "", fmt.Errorf("the pattern %q matches no service; available services: %s", pattern, strings.Join(names, ", "))
			}
			return nil, "", fmt.Errorf("service %q is not in the compose file; %s", pattern, suggest.Hint(pattern, names, ""))
		}
	}
	if len(named) > 0 {
		return slices.DeleteFunc(slices.Clone(services), func(s Service) bool {
			return !slices.ContainsFunc(named, func(pattern string) bool { return matches(pattern, s.Name) })
		}), "", nil
	}
	groups := candidates(services, slices.Concat(helpers, coordinators))
	if len(groups) == 0 {
		groups = candidates(services, helpers)
	}
	if len(groups) == 0 {
		return nil, "", fmt.Errorf("no service looks like a cluster node; list the nodes with --nodes; available services: %s", strings.Join(names, ", "))
	}
	nodes = groups[0]
	const advice = "; if that's wrong, edit nodes in x-raftlab"
	all, separate := strings.Join(namesOf(nodes), ", "), len(nodes) > 1 && !linked(nodes, services) && !failsOver(nodes, services)
	switch {
	case separate && slices.Contains(withoutFailover, nodes[0].imageName()):
		return nodes[:1], fmt.Sprintf("no setting connects %s, so init treats them as separate databases and tests only the first%s", all, advice), nil
	case !samePrograms(nodes):
		doubt = fmt.Sprintf("%s have different commands, so some of them may not be replicas%s", all, advice)
	case len(groups) > 1 && kindOf(nodes[0]).name == unknown.name:
		doubt = fmt.Sprintf("init can't tell whether clients use %s or some of %s%s", all, strings.Join(namesOf(slices.Concat(groups[1:]...)), ", "), advice)
	}
	return nodes, doubt, nil
}

// candidates returns the groups of services that may be the nodes of one system, the likeliest first.
func candidates(services []Service, without []string) (groups [][]Service) {
	index := map[string]int{}
	for _, s := range services {
		if s.is(without) || s.awaited || s.job() || s.idle() || s.controller() {
			continue
		}
		group := kindOf(s).name
		twin := slices.IndexFunc(services, func(other Service) bool { // it lacks only the published port by which the other is known
			return kindOf(other).name != unknown.name && s.Image != "" && other.Image == s.Image && other.Command == s.Command
		})
		if group == unknown.name && twin >= 0 {
			group = kindOf(services[twin]).name
		}
		if group == unknown.name {
			group = cmp.Or(s.Image, "built: "+s.series())
		}
		if _, known := index[group]; !known {
			index[group], groups = len(groups), append(groups, nil)
		}
		groups[index[group]] = append(groups[index[group]], s)
	}
	for _, group := range groups { // the first service tells the kind
		slices.SortStableFunc(group, func(a, b Service) int {
			return cmp.Compare(kindOf(b).port, kindOf(a).port)
		})
	}
	slices.SortStableFunc(groups, func(a, b []Service) int { return cmp.Compare(rank(a, services), rank(b, services)) })
	return groups
}

// series returns what numbered services have in common, such as db1 and db2. A letter, as in db-a, is a number only within one build.
func (s Service) series() string {
	if last := strings.LastIndexAny(s.Name, "-_") + 1; last == len(s.Name)-1 && unicode.IsLetter(rune(s.Name[last])) {
		return s.Name[:last] + " in " + s.Build
	}
	return strings.TrimRight(numberWord.ReplaceAllString(s.Name, ""), "0123456789-_")
}

var numberWord = regexp.MustCompile(`(^|[-_])(one|two|three|four|five|first|second|third)$`)

// rank orders groups of services: first replicated systems, then databases before unknown services, and helpers such as etcd last.
func rank(group, services []Service) int {
	k, rank := kindOf(group[0]), 0
	if !replicated(group, services) {
		rank += 100
	}
	if k.helper {
		rank += 50
	}
	if i := slices.IndexFunc(kinds, func(other kind) bool { return other.name == k.name }); i >= 0 {
		return rank + i
	}
	return rank + len(kinds)
}

// failsOver reports whether the project has a setting or a service with which another node can take over.
func failsOver(nodes, services []Service) bool {
	return clustered(nodes, services) || slices.ContainsFunc(services, func(s Service) bool {
		return s.is(electors) || s.is(mayElect) && slices.ContainsFunc(nodes, func(node Service) bool { return mentions(node.allSettings(), s) })
	})
}

// linked reports whether the settings of a node name another node, or those of another service name two nodes, for example to connect
// them. Otherwise, these are probably separate databases.
func linked(nodes, services []Service) bool {
	for _, s := range services {
		settings, least := s.settings(), 2
		if slices.Contains(namesOf(nodes), s.Name) {
			settings += "\n" + s.replicationVariables() + strings.Join(s.DependsOn, " ")
			least = 1
		} else if s.own() { // a program of the user may use two separate databases
			continue
		}
		for _, other := range nodes {
			if other.Name != s.Name && mentions(settings, other) {
				least--
			}
		}
		if least <= 0 {
			return true
		}
	}
	return false
}

// mentions reports whether a text contains one of the host names of a service.
func mentions(text string, s Service) bool {
	words := strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '-' && r != '_' })
	return slices.ContainsFunc(words, func(word string) bool { return word == s.Name || slices.Contains(s.Aliases, word) })
}

func matches(pattern, name string) bool {
	ok, _ := path.Match(pattern, name) // an invalid pattern matches nothing
	return ok
}
