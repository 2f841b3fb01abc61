package starter

import (
	"fmt"
	"iter"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"raftlab/internal/compose/folder"
)

// clientFields are the fields of a section that depend on the choice of a client.
var clientFields = []string{"prepare", "client", "go-client", "functions", "http", "grpc"}

// IsTemplate reports whether the field http or grpc, with these values by their names, is still what Describe or DescribeGRPC writes.
// A list has one item in each line.
func IsTemplate(api map[string]string, protos []string) bool {
	var template map[string]map[string]string
	_ = yaml.Unmarshal([]byte(anyAPI), &template) // the constant is valid

	listed, hasProto := api["proto"]
	isOwnList := listed == "" || slices.Equal(slices.Sorted(strings.SplitSeq(listed, "\n")), slices.Sorted(slices.Values(protos)))
	return hasProto && isOwnList && len(api) == 1 || maps.Equal(api, template["http"])
}

// ReplaceClient gives the section of a compose file the client of the proposal. All other lines of the file stay as they are, and so do
// the user's comments.
func (p Proposal) ReplaceClient(path, client string) error {
	before, err := os.ReadFile(path)
	if err != nil {
		return err
	}

	var added strings.Builder
	for name, lines := range fieldsOf(p.Section(client)) {
		if slices.Contains(clientFields, name) {
			added.WriteString(lines)
		}
	}
	pending := added.String()
	if strings.Contains(string(before), "\r\n") {
		pending = strings.ReplaceAll(pending, "\n", "\r\n")
	}

	var after strings.Builder
	for name, lines := range fieldsOf(string(before)) {
		if slices.Contains(clientFields, name) {
			lines = ownComments(lines) + pending
			pending = ""
		}
		after.WriteString(lines)
	}

	if !changesOnlyClient(string(before), after.String(), added.String()) {
		return fmt.Errorf("%s has no x-raftlab section with one field per line; write these fields into it:\n%s", path, &added)
	}
	return folder.ReplaceFile(path, []byte(after.String()))
}

// ownComments returns the comments in a field that are not from a template, each in a line of its own.
func ownComments(lines string) (own string) {
	for line := range strings.Lines(lines) {
		_, comment, hasComment := strings.Cut(line, " #")
		if hasComment && !strings.Contains(anyAPI+anyGRPC+noProtos+libraryFunctions, "#"+strings.TrimRight(comment, "\r\n")+"\n") {
			own += "  #" + strings.TrimSuffix(comment, "\n") + "\n" // the file's last line may lack its line break
		}
	}
	return own
}

// fieldsOf splits a compose file. A field of the section comes with its name and all its lines, and any other line without a name.
func fieldsOf(file string) iter.Seq2[string, string] {
	return func(yield func(name, lines string) bool) {
		inSection := false
		for rest := slices.Collect(strings.Lines(file)); len(rest) > 0; {
			key, _, _ := strings.Cut(rest[0], ":")
			if key != "" && !strings.ContainsRune(" #\r\n", rune(key[0])) {
				inSection = key == field
			}

			name, isField := strings.CutPrefix(key, "  ")
			count := 1
			if !inSection || !isField {
				name = ""
			}
			for name != "" && count < len(rest) && strings.HasPrefix(rest[count], "   ") {
				count++
			}

			if !yield(name, strings.Join(rest[:count], "")) {
				return
			}
			rest = rest[count:]
		}
	}
}

// changesOnlyClient reports whether the new file means the same as the old one, except that it has the added fields for its client.
func changesOnlyClient(before, after, added string) bool {
	var want, got, fields map[string]any
	if yaml.Unmarshal([]byte(before), &want) != nil || yaml.Unmarshal([]byte(after), &got) != nil || yaml.Unmarshal([]byte(added), &fields) != nil {
		return false
	}

	section, hasSection := want[field].(map[string]any)
	if !hasSection {
		return false
	}
	maps.DeleteFunc(section, func(name string, _ any) bool { return slices.Contains(clientFields, name) })
	maps.Copy(section, fields)
	return reflect.DeepEqual(want, got)
}
