package folder

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"raftlab/internal/sorted"
)

// This file lets raftlab init change the field http or grpc in the user's compose file. It keeps all other lines as they are.

// SetHTTPField writes a line such as "missing: 404" below http or grpc, in place of the field with that name or after the last field.
func SetHTTPField(path, name, line string) error {
	return editHTTP(path, func(lines []string, key, api *yaml.Node, section map[string]any) ([]string, error) {
		var field map[string]any
		if err := yaml.Unmarshal([]byte(line), &field); err != nil {
			return nil, err
		}
		maps.Copy(section[key.Value].(map[string]any), field)

		indent := strings.Repeat(" ", api.Column-1)
		old, value := child(api, name)
		if old == nil {
			last := fieldText{lines, api.Content[len(api.Content)-2], api.Content[len(api.Content)-1]}
			return slices.Insert(lines, last.end(), indent+line), nil
		}

		text := fieldText{lines, old, value}
		replacement := []string{indent + strings.TrimSpace(line+" "+value.LineComment)}
		if text.isCommentedList() {
			replacement = text.withItems(itemsOf(line))
			if _, isList := field[name].([]any); !isList {
				section[key.Value].(map[string]any)[name] = []any{field[name]}
			}
		}
		return slices.Replace(lines, old.Line-1, text.end(), replacement...), nil
	})
}

// DeleteHTTPField deletes a field below http or grpc. The comments in a list of several lines stay.
func DeleteHTTPField(path, name string) error {
	return editHTTP(path, func(lines []string, key, api *yaml.Node, section map[string]any) ([]string, error) {
		old, value := child(api, name)
		if old == nil {
			return nil, fmt.Errorf("%s has no field %s below %s", path, name, key.Value)
		}

		delete(section[key.Value].(map[string]any), name)
		text := fieldText{lines, old, value}
		var comments []string
		if text.isCommentedList() {
			comments = text.comments()
		}
		return slices.Replace(lines, old.Line-1, text.end(), comments...), nil
	})
}

// ReplaceHTTP turns the field http or grpc into a comment, and writes other fields of x-raftlab before it.
func ReplaceHTTP(path string, fields map[string]string) error {
	return editHTTP(path, func(lines []string, key, api *yaml.Node, section map[string]any) ([]string, error) {
		indent := strings.Repeat(" ", key.Column-1)
		for i := key.Line - 1; i < lastLine(api); i++ {
			lines[i] = indent + "# " + strings.TrimPrefix(lines[i], indent)
		}
		delete(section, key.Value)

		var added []string
		for name, text := range sorted.All(fields) {
			value, _ := yaml.Marshal(text) // cannot fail for a string
			line := indent + name + ": " + strings.TrimSpace(string(value))
			if _, exists := section[name]; !exists {
				added = append(added, line)
			} else if i := slices.IndexFunc(lines, func(old string) bool { return strings.HasPrefix(old, indent+name+":") }); i >= 0 {
				lines[i] = line
			}
			section[name] = text
		}
		return slices.Insert(lines, key.Line-1, added...), nil
	})
}

// httpEdit changes the lines of a file, and makes the same change to the decoded section x-raftlab. `key` and `api` are the nodes of http or grpc.
type httpEdit func(lines []string, key, api *yaml.Node, section map[string]any) ([]string, error)

// editHTTP writes the edited lines only if they mean what the edit intends, which they may not with anchors or texts of several lines.
func editHTTP(path string, edit httpEdit) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	unfit := fmt.Errorf("%s has no http or grpc field in block style (one field per line)", path)

	var root yaml.Node
	var intended, edited map[string]any
	if yaml.Unmarshal(text, &root) != nil || root.Decode(&intended) != nil || len(root.Content) == 0 {
		return unfit
	}
	_, sectionNode := child(root.Content[0], "x-raftlab")
	section, _ := intended["x-raftlab"].(map[string]any)
	name := "http"
	if _, isGRPC := section["grpc"]; isGRPC {
		name = "grpc"
	}
	key, api := child(sectionNode, name)
	_, isMapping := section[name].(map[string]any)
	if key == nil || !isMapping || api.Kind != yaml.MappingNode || api.Style == yaml.FlowStyle {
		return unfit
	}

	end := "\n"
	if strings.Contains(string(text), "\r\n") {
		end = "\r\n"
	}
	lines, err := edit(strings.Split(string(text), end), key, api, section)
	if err != nil {
		return err
	}
	text = []byte(strings.Join(lines, end))
	if yaml.Unmarshal(text, &edited) != nil || !reflect.DeepEqual(edited, intended) {
		return unfit
	}
	return ReplaceFile(path, text)
}

// ReplaceFile overwrites a file in place, which keeps its owner and its links. It first makes room, so that a full disk damages nothing.
func ReplaceFile(path string, text []byte) error {
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer file.Close()

	size, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	if _, err := file.Write(bytes.Repeat([]byte("\n"), max(0, len(text)-int(size)))); err != nil {
		return err
	}
	if _, err := file.WriteAt(text, 0); err != nil {
		return err
	}
	return file.Truncate(int64(len(text)))
}

// child returns nil unless the node is a mapping with this field.
func child(mapping *yaml.Node, name string) (key, value *yaml.Node) {
	if mapping == nil || mapping.Kind != yaml.MappingNode {
		return nil, nil
	}
	for pair := range slices.Chunk(mapping.Content, 2) {
		if pair[0].Value == name {
			return pair[0], pair[1]
		}
	}
	return nil, nil
}

// lastLine returns the line in which the last scalar of a node begins.
func lastLine(n *yaml.Node) int {
	if len(n.Content) == 0 {
		return n.Line
	}
	return lastLine(n.Content[len(n.Content)-1])
}
