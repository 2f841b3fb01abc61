package reference

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"raftlab/chaos/internal/launch"
	"raftlab/internal/compose/xraftlab"
)

// schema is a part of a JSON Schema of draft 7.
type schema map[string]any

func reference(name string) schema { return schema{"$ref": "#/definitions/" + name} }

func anyOf(forms ...schema) schema { return schema{"anyOf": forms} }

func listOf(item schema) schema { return schema{"type": "array", "items": item} }

// byName allows null, because YAML reads a field so if all its lines are comments.
func byName(value any) schema {
	return schema{"type": []string{"object", "null"}, "additionalProperties": value}
}

func (s schema) with(key string, value any) schema {
	s = maps.Clone(s)
	s[key] = value
	return s
}

// single has no narrower type for any flag, because each value can be a variable such as ${PORT:-7000}.
var single = schema{"type": []string{"string", "number", "boolean", "null"}}

// ownForms has the form of each field that is no flag.
var ownForms = map[string]schema{
	"about":        single,
	"prepare":      single,
	"known":        single,
	"environment":  anyOf(byName(single), listOf(single)),
	"http":         httpForm(),
	"grpc":         httpForm(),
	"commands":     byName(reference("command")),
	"setup":        byName(reference("command")),
	"load":         byName(anyOf(reference("command"), reference("serviceAndCommand"))),
	"always":       byName(reference("serviceAndCommand")),
	"eventually":   byName(reference("serviceAndCommand")),
	"host-access":  anyOf(single, listOf(single)),
	"alternatives": byName(listOf(single)),
	"variants":     byName(reference("variant")),

	"optional-destinations": anyOf(single, listOf(single)),
}

func httpForm() schema {
	fields := schema{}
	for _, f := range xraftlab.HTTP {
		form := single
		switch f.Form {
		case xraftlab.Replies, xraftlab.Requests, xraftlab.Files:
			form = anyOf(single, listOf(single))
		case xraftlab.Pairs:
			form = byName(single)
		}
		fields[f.Name] = form.with("description", f.About)
	}
	return byName(false).with("properties", fields)
}

func flagForm(name string) schema {
	switch {
	case name == "go":
		return anyOf(single, byName(single))
	case name == "faults" || slices.Contains(xraftlab.WordLists, name):
		return anyOf(single, listOf(single))
	}
	return single
}

// schemaText returns the schema of a compose file, of which it describes only x-raftlab.
func schemaText() (string, error) {
	fields := schema{}
	for _, f := range ownFields() {
		if ownForms[f.Name] == nil {
			return "", fmt.Errorf("reference: add the field %s to ownForms", f.Name)
		}
		fields[f.Name] = ownForms[f.Name].with("description", f.About+"\n\n"+example(f))
	}
	for _, f := range flagFields(launch.NewFlags().Set) {
		fields[f.Name] = flagForm(f.Name).with("description", meaning(f))
	}

	text, err := json.MarshalIndent(schema{
		"$schema":    "http://json-schema.org/draft-07/schema#",
		"title":      "The section x-raftlab of a compose file",
		"properties": schema{"x-raftlab": reference("section")},
		"definitions": schema{
			"section":           byName(false).with("properties", fields),
			"variant":           schema{"allOf": []schema{reference("section")}, "properties": schema{"variants": false, xraftlab.HostAccess: false, xraftlab.OptionalDestinations: false}},
			"command":           anyOf(schema{"type": "string"}, listOf(single).with("minItems", 1)),
			"serviceAndCommand": schema{"type": "object", "additionalProperties": reference("command"), "minProperties": 1, "maxProperties": 1},
		},
	}, "", "  ")
	return string(text) + "\n", err
}
