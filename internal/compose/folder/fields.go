package folder

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/setting"
	"raftlab/internal/compose/xraftlab"
	"raftlab/internal/host/ownname"
	"raftlab/internal/text/suggest"
)

const section = "x-raftlab"

// forInvariants matches the names that users guess for the fields always and eventually.
var forInvariants = regexp.MustCompile(`(?i)^(invariant|check|assert|assertion|rule)s?$`)

// describe reads the section. The error names each field that is wrong.
func describe(found composefile.Field, flags []string) (Description, error) {
	r := &fieldReader{flags: flags}
	d := r.description(found, false)
	return d, errors.Join(r.mistakes...)
}

type fieldReader struct {
	flags    []string
	mistakes []error
}

func (r *fieldReader) refuse(f composefile.Field, format string, args ...any) {
	r.mistakes = append(r.mistakes, fmt.Errorf("%s: %s", f.Place(), fmt.Sprintf(format, args...)))
}

func (r *fieldReader) description(found composefile.Field, variant bool) Description {
	d := Description{Flags: map[string]string{}}
	for _, f := range r.mapping(found, "must contain fields, such as {nodes: db1}") {
		switch {
		case f.Name == "about":
			d.About = r.text(f)
		case f.Name == "prepare":
			d.Prepare = r.text(f)
		case f.Name == "environment":
			d.Environment = r.environment(f)
		case (f.Name == "http" || f.Name == "grpc") && d.HTTP != nil:
			r.refuse(f, "clients use either http or grpc; delete one of the two, or move it into a variant")
		case f.Name == "http" || f.Name == "grpc":
			d.HTTP = r.api(f)
		case f.Name == "commands":
			d.Commands = r.commands(f)
		case f.Name == "setup":
			d.Setup = r.setup(f)
		case f.Name == "load":
			d.Load, d.Requests = r.load(f)
		case f.Name == "always":
			d.Always = r.invariants(f)
		case f.Name == "eventually":
			d.Eventually = r.invariants(f)
		case f.Name == "alternatives":
			d.Alternatives = r.alternatives(f)
		case (f.Name == "variants" || f.Name == xraftlab.HostAccess || f.Name == xraftlab.OptionalDestinations) && variant:
			r.refuse(f, "the variant %s cannot have %s", found.Name, f.Name)
		case f.Name == xraftlab.HostAccess || f.Name == xraftlab.OptionalDestinations: // package projectcopy reads them
		case f.Name == "variants":
			d.Variants = map[string]Description{}
			for _, v := range r.mapping(f, "must have the settings of each variant, such as {sync: {environment: {SYNC: always}}}") {
				d.Variants[v.Name] = r.description(v, true)
			}
		case xraftlab.Fixed[f.Name] != "":
			r.refuse(f, "the field %s has no effect in x-raftlab; %s", f.Name, xraftlab.Fixed[f.Name])
		case slices.Contains(r.flags, f.Name):
			d.Flags[f.Name] = r.flag(f)
		case slices.Contains(xraftlab.HuntOnly, f.Name):
			r.refuse(f, "%s is not an x-raftlab field; pass --%[1]s on the command line of `%[2]s hunt`", f.Name, ownname.Command())
		case slices.Contains(xraftlab.HTTPNames(), f.Name):
			r.refuse(f, "%s has no effect here; indent it below http or grpc", f.Name)
		case forInvariants.MatchString(f.Name):
			r.refuse(f, "x-raftlab has the unknown field %q; write invariants below always or eventually", f.Name)
		default:
			advice := "as a field name, use " + strings.Join(xraftlab.OwnNames(), ", ") +
				", or the name of a flag of `" + ownname.Command() + " run`, such as client or nodes"
			r.refuse(f, "x-raftlab has the unknown field %q; %s", f.Name, suggest.Hint(f.Name, r.fieldNames(), advice))
		}
	}

	if d.HTTP != nil && d.Flags["client"] != "" {
		r.refuse(found.Get(d.HTTP.Name), "%s replaces a client program; delete either %[1]s or client", d.HTTP.Name)
	}
	return d
}

// fieldNames leaves out the flags that would be refused as fields.
func (r *fieldReader) fieldNames() []string {
	isNoField := func(name string) bool {
		return slices.Contains(xraftlab.CommandOnly, name) || xraftlab.Fixed[name] != ""
	}
	return slices.DeleteFunc(slices.Concat(xraftlab.OwnNames(), r.flags), isNoField)
}

func isNull(f composefile.Field) bool { return f.Value.ShortTag() == "!!null" }

// mapping returns the fields of a mapping. `rule` continues the name of the field in the error.
func (r *fieldReader) mapping(f composefile.Field, rule string) []composefile.Field {
	if f.Value.Kind != yaml.MappingNode && !isNull(f) {
		r.refuse(f, "%s %s", f.Name, rule)
	}
	return f.Fields
}

// listForms shows how a field takes several items in one value, where a mapping is the natural guess.
var listForms = map[string]string{
	"probe": ", such as api=/health,api:9229=none",
	"ports": ", such as db*=5432,etcd*=2379",
}

func (r *fieldReader) text(f composefile.Field) string {
	if f.Value.Kind != yaml.ScalarNode {
		r.refuse(f, "%s in x-raftlab must be a single value%s", f.Name, listForms[f.Name])
	}
	if isNull(f) {
		return ""
	}
	return f.Value.Value
}

// flag returns the value of a flag. A YAML list becomes a list with commas.
func (r *fieldReader) flag(f composefile.Field) string {
	var elements []string
	if f.Name == "go" && f.Value.Kind == yaml.MappingNode { // a package for each service
		for _, service := range f.Fields {
			elements = append(elements, service.Name+"="+r.text(service))
		}
		return strings.Join(elements, ",")
	}

	mayBeList := slices.Contains(xraftlab.WordLists, f.Name) || f.Name == "faults"
	if mayBeList && f.Value.Kind == yaml.SequenceNode && f.Value.Decode(&elements) == nil {
		return strings.Join(elements, ",")
	}
	return r.text(f)
}

func (r *fieldReader) environment(f composefile.Field) map[string]string {
	variables := map[string]string{}
	for _, variable := range r.mapping(f, "must have a value for each name, as in a service: {SYNC: always} or [SYNC=always]") {
		variables[variable.Name] = r.text(variable)
		if isNull(variable) { // as in a service, the value comes from the shell or from .env
			variables[variable.Name] = "${" + variable.Name + ":-}"
		}
	}
	return variables
}

func (r *fieldReader) commands(f composefile.Field) map[string]Command {
	if splitAtComma(f) {
		r.refuse(f, "%s: %s", f.Name, bracesAdvice)
		return nil
	}

	commands := map[string]Command{}
	const rule = "must have an indented line for each name, such as compact: dbctl compact; the client's own commands go in client-commands"
	for _, named := range r.mapping(f, rule) {
		var command Command
		if err := named.Value.Decode(&command); err != nil || len(command) == 0 {
			r.refuse(named, "the command %s must be a shell string, or a list of a program and its arguments", named.Name)
		}
		if why := mistyped(named); why != "" {
			r.refuse(named, "the command %s %s", named.Name, why)
		}
		commands[named.Name] = command
	}
	return commands
}

func (r *fieldReader) alternatives(f composefile.Field) map[string][]string {
	groups := map[string][]string{}
	const example = "such as {batch: [--batch-size=1, --batch-size=10], sync: [SYNC=always]}"
	for _, group := range r.mapping(f, "must have a list for each name, "+example) {
		var texts []string
		err := group.Value.Decode(&texts)
		if err != nil || len(texts) != len(group.Value.Content) || isNull(group) {
			r.refuse(group, "the alternatives for %s must be a list of strings, %s", group.Name, example)
			continue
		}
		groups[group.Name] = nil
		for _, text := range texts {
			words, err := setting.Parse(text)
			if err != nil {
				r.refuse(group, "the alternatives for %s: %v", group.Name, err)
				break
			}
			groups[group.Name] = append(groups[group.Name], words)
		}
	}
	return groups
}
