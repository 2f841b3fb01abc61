package folder

import (
	"fmt"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/xraftlab"
	"raftlab/internal/sorted"
	"raftlab/internal/text/mask"
	"raftlab/internal/text/suggest"
)

// API is the field http or grpc: the requests of a store and the meanings of its replies, by the names in xraftlab.HTTP.
type API struct {
	Name   string // http or grpc
	Place  string // the file and the line
	Fields map[string]APIField
}

// APIField is a field below http or grpc. It has one value, unless it is a list or a mapping.
type APIField struct {
	Place  string
	Names  []string // of the values in a mapping
	Values []string
}

// IsGRPC reports whether the requests are gRPC calls.
func (a *API) IsGRPC() bool { return a.Name == "grpc" }

// Text returns the values of a field, one in each line.
func (a *API) Text(name string) string { return strings.Join(a.Fields[name].Values, "\n") }

// Pairs returns a field that is a mapping.
func (a *API) Pairs(name string) map[string]string {
	pairs := map[string]string{}
	for i, key := range a.Fields[name].Names {
		pairs[key] = a.Fields[name].Values[i]
	}
	return pairs
}

var requestStart = regexp.MustCompile(`^\s*([A-Z]+ +/|[\w.]+/\w+\s*\{)`)

func (r *fieldReader) api(f composefile.Field) *API {
	api := &API{Name: f.Name, Place: f.Place(), Fields: map[string]APIField{}}
	get, _ := xraftlab.FindHTTP("get")
	for _, field := range r.mapping(f, "must have an indented line for each request, such as get: "+get.ExampleBelow(f.Name)) {
		known, exists := xraftlab.FindHTTP(field.Name)
		if !exists {
			r.refuse(field, "%s has the unknown field %q; %s", f.Name, field.Name, suggest.Hint(field.Name, xraftlab.HTTPNames(), ""))
			continue
		}
		if known.Form == xraftlab.Files && !api.IsGRPC() {
			r.refuse(field, "%s has no effect below http; for a gRPC API, rename http to grpc", field.Name)
		}
		known.Example = known.ExampleBelow(f.Name)

		items := []*yaml.Node{field.Value}
		isList := known.Form == xraftlab.Replies || known.Form == xraftlab.Requests || known.Form == xraftlab.Files
		if isList && field.Value.Kind == yaml.SequenceNode {
			items = field.Value.Content
		}

		var names []string
		if known.Form == xraftlab.Pairs {
			items = nil
			for _, pair := range r.mapping(field, "must be a mapping such as "+known.Example) {
				names = append(names, pair.Name)
				items = append(items, pair.Value)
			}
		}

		var values []string
		for _, item := range items {
			if item.Kind != yaml.ScalarNode {
				r.refuse(field, "%s must be a string such as %s; quote it if it starts with a bracket or contains \": \"",
					field.Name, known.Example)
				break
			}
			if known.Form == xraftlab.Requests && len(values) > 0 && !requestStart.MatchString(item.Value) { // it would pass for a body
				r.refuse(field, "%s: %q must be a request such as %s", field.Name, item.Value, known.Example)
			}
			if item.ShortTag() != "!!null" || names != nil {
				values = append(values, strings.TrimSpace(item.Value))
			}
		}
		api.Fields[field.Name] = APIField{Place: field.Place(), Names: names[:min(len(names), len(values))], Values: values}
	}
	return api
}

// with returns the API with the fields of a variant. Each of the two may be nil.
func (a *API) with(variant *API) *API {
	switch {
	case variant == nil:
		return a
	case a == nil || a.Name != variant.Name:
		return variant
	}
	return &API{Name: a.Name, Place: a.Place, Fields: merged(a.Fields, variant.Fields)}
}

// interpolate replaces the variables, and tells package mask the secrets.
func (a *API) interpolate(substitute func(what, text string) string) error {
	for name, field := range sorted.All(a.Fields) {
		known, _ := xraftlab.FindHTTP(name)
		for i, written := range field.Values {
			if known.Form == xraftlab.Path && strings.HasPrefix(written, "$.") {
				return fmt.Errorf("%s: %s: write the path without \"$.\", because $ begins a variable in a compose file", field.Place, name)
			}

			text := substitute(field.Place+": "+name, written)
			if text == "" && onlyVariable.MatchString(written) {
				return fmt.Errorf("%s: %s needs the environment variable %s, which is not set in the shell or in .env", field.Place, name, written)
			}
			field.Values[i] = text

			switch known.Form {
			case xraftlab.Secret:
				mask.Add(text)
			case xraftlab.Request, xraftlab.Requests:
				mask.AddPasswordsIn(text)
			case xraftlab.Pairs:
				maskHeader(field.Names[i], text)
			}
		}
	}
	return nil
}

// maskHeader tells package mask the credentials in a header, which follow the scheme in Authorization.
func maskHeader(name, value string) {
	for _, part := range aroundPlaceholder.Split(value, -1) {
		mask.AddVariable(name, part)
		if strings.HasSuffix(strings.ToLower(name), "authorization") {
			mask.Add(part[strings.LastIndex(part, " ")+1:])
		}
	}
}

// aroundPlaceholder matches {id} or {client} with its separators.
var aroundPlaceholder = regexp.MustCompile(`[-_.:/]*\{\w+\}[-_.:/]*`)
