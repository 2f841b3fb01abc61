package composefile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Field is a field of a compose file, with its place. An extension such as x-raftlab can supply variables that Load needs, so it is
// read before the project, and without interpolation.
type Field struct {
	Name   string
	File   string
	Line   int
	Value  *yaml.Node // never an alias
	Fields []Field    // of a mapping, with those of the key << and of earlier files
}

// Place names the file and the line.
func (f Field) Place() string { return fmt.Sprintf("%s, line %d", f.File, f.Line) }

// Get returns the field with this name. Its Value is nil if there is none.
func (f Field) Get(name string) Field {
	if i := indexOf(f.Fields, name); i >= 0 {
		return f.Fields[i]
	}
	return Field{}
}

func indexOf(fields []Field, name string) int {
	return slices.IndexFunc(fields, func(f Field) bool { return f.Name == name })
}

// Extension returns a top-level field such as x-raftlab. Its Value is nil if no file has it. A later file
// overrides an earlier one as in https://docs.docker.com/reference/compose-file/merge/: mappings are merged, and other values are
// replaced. `lists` names the fields whose lists have the form NAME=value, and are merged like mappings.
func Extension(files []string, name string, lists ...string) (Field, error) {
	var merged []Field
	for _, file := range files {
		documents, err := Documents(file)
		if err != nil {
			return Field{}, err
		}

		for _, document := range documents {
			var top map[string]yaml.Node
			err := document.Decode(&top)
			if err != nil {
				return Field{}, fmt.Errorf("%s: %w", file, err)
			}
			if node, has := top[name]; has {
				found, err := reader{file, lists}.field(name, node.Line, &node, 0)
				if err != nil {
					return Field{}, err
				}
				merged = override(merged, []Field{found})
			}
		}
	}
	return Field{Fields: merged}.Get(name), nil
}

// Documents returns the top level of each YAML document in a file.
func Documents(file string) (documents []*yaml.Node, err error) {
	text, err := read(file)
	if err != nil {
		return nil, err
	}

	decoder := yaml.NewDecoder(bytes.NewReader(text))
	for {
		var document yaml.Node
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return documents, nil
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		documents = append(documents, document.Content...)
	}
}

type reader struct {
	file  string
	lists []string
}

// depthMax ends the reading of an anchor that contains itself.
const depthMax = 12

func (r reader) field(name string, line int, node *yaml.Node, depth int) (Field, error) {
	if node.Kind == yaml.AliasNode {
		node = node.Alias
	}

	f := Field{Name: name, File: r.file, Line: line, Value: node}
	if depth > depthMax {
		return f, fmt.Errorf("%s: the field %s is nested too deeply, or contains itself", f.Place(), name)
	}
	if node.Kind == yaml.SequenceNode && slices.Contains(r.lists, name) {
		node = pairsOf(node)
		f.Value = node
	}

	var inherited []*yaml.Node
	for i := 0; node.Kind == yaml.MappingNode && i+1 < len(node.Content); i += 2 {
		key := node.Content[i]
		value := node.Content[i+1]
		switch {
		case key.Tag == "!!merge" && value.Kind == yaml.SequenceNode:
			inherited = append(inherited, value.Content...)
		case key.Tag == "!!merge":
			inherited = append(inherited, value)
		case indexOf(f.Fields, key.Value) >= 0:
			return f, fmt.Errorf("%s, line %d: %s has the field %s twice", r.file, key.Line, name, key.Value)
		default:
			inner, err := r.field(key.Value, key.Line, value, depth+1)
			if err != nil {
				return f, err
			}
			f.Fields = append(f.Fields, inner)
		}
	}

	for _, mapping := range inherited { // own fields win, and then those of the first mapping: https://yaml.org/type/merge.html
		other, err := r.field(name, line, mapping, depth+1)
		if err != nil {
			return f, err
		}
		f.Fields = append(f.Fields, slices.DeleteFunc(other.Fields, func(g Field) bool { return indexOf(f.Fields, g.Name) >= 0 })...)
	}
	return f, nil
}

// pairsOf turns a list of NAME=value into a mapping. A NAME alone gets the value null. Any other list stays as it is.
func pairsOf(list *yaml.Node) *yaml.Node {
	mapping := &yaml.Node{Kind: yaml.MappingNode, Tag: list.Tag, Line: list.Line}
	for _, element := range list.Content {
		if element.Kind == yaml.AliasNode {
			element = element.Alias
		}
		if element.Kind != yaml.ScalarNode {
			return list
		}

		name, text, set := strings.Cut(element.Value, "=")
		value := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null"}
		if set {
			value.Tag = "!!str"
			value.Value = text
		}
		mapping.Content = append(mapping.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: name, Line: element.Line}, value)
	}
	return mapping
}

func override(base, over []Field) []Field {
	base = slices.Clone(base)
	for _, f := range over {
		i := indexOf(base, f.Name)
		switch {
		case f.Value.Tag == "!reset":
			base = slices.DeleteFunc(base, func(g Field) bool { return g.Name == f.Name })
		case i < 0:
			f.Fields = override(nil, f.Fields)
			base = append(base, f)
		case f.Value.Tag != "!override" && f.Value.Kind == yaml.MappingNode && base[i].Value.Kind == yaml.MappingNode:
			base[i].Fields = override(base[i].Fields, f.Fields)
		default:
			base[i] = f
		}
	}
	return base
}
