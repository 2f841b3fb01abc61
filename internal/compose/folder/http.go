package folder

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/xraftlab"
	"raftlab/internal/text/mask"
	"raftlab/internal/text/suggest"
)

// API is the field http: the requests of a store and the meanings of its replies, by the names in xraftlab.HTTP.
type API struct {
	Place  string // the file and the line
	Fields map[string]APIField
}

// APIField is a field below http. Only one with replies can have several values.
type APIField struct {
	Place  string
	Values []string
}

// Text returns the value of a field, or an empty string.
func (a *API) Text(name string) string { return strings.Join(a.Fields[name].Values, "") }

func (r *fieldReader) api(f composefile.Field) *API {
	api := &API{Place: f.Place(), Fields: map[string]APIField{}}
	for _, field := range r.mapping(f, "must have an indented line for each request, such as get: GET /kv/{key}") {
		known, exists := xraftlab.FindHTTP(field.Name)
		if !exists {
			r.refuse(field, "http has the unknown field %q; %s", field.Name, suggest.Hint(field.Name, xraftlab.HTTPNames(), ""))
			continue
		}

		items := []*yaml.Node{field.Value}
		if known.Form == xraftlab.Replies && field.Value.Kind == yaml.SequenceNode {
			items = field.Value.Content
		}

		var values []string
		for _, item := range items {
			if item.Kind != yaml.ScalarNode {
				r.refuse(field, "%s must be a text such as %s; put it in quotes if it begins with a bracket, or contains \": \"",
					field.Name, known.Example)
				break
			}
			if item.ShortTag() != "!!null" {
				values = append(values, strings.TrimSpace(item.Value))
			}
		}
		api.Fields[field.Name] = APIField{Place: field.Place(), Values: values}
	}
	return api
}

// with returns the API with the fields of a variant. Each of the two may be nil.
func (a *API) with(variant *API) *API {
	switch {
	case variant == nil:
		return a
	case a == nil:
		return variant
	}
	return &API{Place: a.Place, Fields: merged(a.Fields, variant.Fields)}
}

// interpolate replaces the variables, and tells package mask the secrets.
func (a *API) interpolate(substitute func(what, text string) string) error {
	for _, name := range slices.Sorted(maps.Keys(a.Fields)) {
		field := a.Fields[name]
		known, _ := xraftlab.FindHTTP(name)
		for i, written := range field.Values {
			if known.Form == xraftlab.Path && strings.HasPrefix(written, "$.") {
				return fmt.Errorf("%s: %s: write the path without \"$.\", because $ begins a variable in a compose file", field.Place, name)
			}

			text := substitute(field.Place+": "+name, written)
			if text == "" && onlyVariable.MatchString(written) {
				return fmt.Errorf("%s: %s needs the variable %s, which neither the shell nor .env sets", field.Place, name, written)
			}
			field.Values[i] = text

			if known.Form == xraftlab.Secret {
				mask.Add(text)
			} else if known.Form == xraftlab.Request {
				mask.AddPasswordsIn(text)
			}
		}
	}
	return nil
}
