package folder

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/template"
	"go.yaml.in/yaml/v3"

	"raftlab/internal/compose/composefile"
	"raftlab/internal/host/ownname"
)

// Placed is a command, and the service in whose image it runs.
type Placed struct {
	Service string
	Command Command
}

// Application reports whether the folder describes services of different kinds, and no cluster with a client.
func (d Description) Application() bool { return d.Flags["client"] == "" && d.HTTP == nil }

// DeclaresApplication reports whether the user has written a load or an invariant.
func (d Description) DeclaresApplication() bool { return len(d.placed()) > len(d.Setup) }

// raftdFields are the clusterFields that need no client if the nodes are raftd. The plan of an application refuses them.
var raftdFields = []string{"nodes", "port", "workload", "level", "model"}

// clusterFields are the flags that only a cluster can use.
var clusterFields = []string{"nodes", "port", "functions", "client-commands", "workload", "level", "model", "go", "go-client"}

// programFields are the flags that concern a client program.
var programFields = []string{"client", "functions", "client-commands", "go-client"}

// mixedKinds says why the description is neither that of an application nor that of a cluster, or returns an empty string.
func (d Description) mixedKinds() string {
	if !d.Application() && len(d.placed()) > 0 {
		return "has client, http or grpc, which test a cluster, and also load, always or eventually, which test an application; " +
			"move one of the two into a variant; see `" + ownname.Command() + " help applications`"
	}
	if d.Application() && len(d.Alternatives) > 0 {
		return "does not name a client in x-raftlab, which alternatives requires; add client, http or grpc; see `" + ownname.Command() + " help client`"
	}
	for _, name := range programFields {
		if d.HTTP != nil && d.Flags[name] != "" {
			return "sets " + name + " in x-raftlab, which only applies to a client program and has no effect with " + d.HTTP.Name
		}
	}
	for _, name := range clusterFields {
		mayBeForRaftd := !d.DeclaresApplication() && slices.Contains(raftdFields, name)
		if d.Application() && d.Flags[name] != "" && !mayBeForRaftd {
			return "does not name a client in x-raftlab, which " + name + " requires; add client, http or grpc; see `" + ownname.Command() + " help client`"
		}
	}

	for name := range d.Always {
		if _, twice := d.Eventually[name]; twice {
			return "has the invariant " + name + " in both always and eventually"
		}
	}
	return ""
}

// invariants reads the field always or eventually.
func (r *fieldReader) invariants(f composefile.Field) map[string]Placed {
	const form = `on an indented line below the name, such as db: psql -Atc "select id from orders where total < 0"`
	all := map[string]Placed{}
	for _, named := range r.mapping(f, "must have a name for each invariant, and its service and command "+form) {
		named = moved(named)
		if !splitAtComma(named) && (named.Value.Kind != yaml.MappingNode || len(named.Fields) != 1) {
			r.refuse(named, "the invariant %q must have one service and its command %s", named.Name, form)
			continue
		}
		for service, command := range r.commands(named) {
			all[named.Name] = Placed{service, command}
		}
	}
	return all
}

// setup reads the lines `SERVICE: COMMAND`, and keeps their order.
func (r *fieldReader) setup(f composefile.Field) (all []Placed) {
	if f.Value.Kind != yaml.MappingNode && !isNull(f) {
		r.refuse(f, "setup must name the service in which the command runs, on an indented line such as api: ./create-user.sh")
		return nil
	}

	commands := r.commands(f)
	for _, line := range f.Fields {
		all = append(all, Placed{line.Name, commands[line.Name]})
	}
	return all
}

// load reads the lines `SERVICE: COMMAND`, and the requests that have a name above such a line.
func (r *fieldReader) load(f composefile.Field) (map[string]Command, map[string]Placed) {
	if f.Value.Kind != yaml.MappingNode && !isNull(f) {
		r.refuse(f, "load must name the service in whose image the command runs, on an indented line such as api: ./buy.sh; "+
			"for several requests, write a line such as buy: {api: ./buy.sh} for each")
		return nil, nil
	}
	if splitAtComma(f) {
		return r.commands(f), nil
	}

	unnamed := f
	unnamed.Fields = nil
	var requests map[string]Placed
	for _, line := range f.Fields {
		line = moved(line)
		switch {
		case line.Value.Kind != yaml.MappingNode:
			unnamed.Fields = append(unnamed.Fields, line)
		case line.Name == "always" || line.Name == "eventually":
			r.refuse(line, "%s is indented below load, where it would be a request and check nothing; indent it as far as load", line.Name)
		case !splitAtComma(line) && len(line.Fields) != 1:
			r.refuse(line, "the request %q must have one service and its command below the name, such as api: ./buy.sh", line.Name)
		default:
			for service, command := range r.commands(line) {
				requests = merged(requests, map[string]Placed{line.Name: {service, command}})
			}
		}
	}
	return r.commands(unnamed), requests
}

// moved lets an override file give a request or an invariant to another service. The merge of the files has kept both services.
func moved(f composefile.Field) composefile.Field {
	if len(f.Fields) > 1 {
		latest := f.Fields[len(f.Fields)-1].File
		f.Fields = slices.DeleteFunc(slices.Clone(f.Fields), func(service composefile.Field) bool { return service.File != latest })
	}
	return f
}

var variableUse = regexp.MustCompile(`\$\$|\$\w+|\$\{\w+[^{}]*\}`)

// interpolateApplication replaces $$ and the variables that the project has. The shell in the container gets the others, such as
// $RAFTLAB_ID.
func (f *Folder) interpolateApplication(lookup template.Mapping, substitute func(what, text string, lookup template.Mapping) string) error {
	ofProject := func(name string) bool {
		_, set := lookup(name)
		return set && !strings.HasPrefix(name, "RAFTLAB_")
	}

	var replace func(word string, lookup template.Mapping) string
	replace = func(word string, lookup template.Mapping) string {
		return variableUse.ReplaceAllStringFunc(word, func(use string) string {
			if use == "$$" {
				return "$"
			}

			name := variableName.FindStringSubmatch(use)[1]
			if !ofProject(name) {
				return use[:2] + replace(use[2:], lookup) // the default in ${NAME:-$OTHER} may be a variable of the project
			}
			return substitute("the command "+word, use, lookup)
		})
	}

	var failed error
	fill := func(written Command) Command {
		command, err := written.filled(lookup, replace)
		if err != nil && failed == nil {
			failed = fmt.Errorf("the command %s in x-raftlab: %w", written[scriptIndex(written)], err)
		}
		return command
	}

	f.written = Description{Load: maps.Clone(f.Load), Always: maps.Clone(f.Always), Eventually: maps.Clone(f.Eventually)}
	f.written.Requests = maps.Clone(f.Requests)
	f.written.Setup = slices.Clone(f.Setup)
	f.Setup = nil
	for _, placed := range f.written.Setup {
		f.Setup = append(f.Setup, Placed{placed.Service, fill(placed.Command)})
	}
	for service, command := range f.Load {
		f.Load[service] = fill(command)
	}
	for _, rules := range []map[string]Placed{f.Requests, f.Always, f.Eventually} {
		for name, rule := range rules {
			rules[name] = Placed{rule.Service, fill(rule.Command)}
		}
	}
	return failed
}
