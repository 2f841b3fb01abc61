package folder

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"raftlab/internal/sets"
)

// fieldText is a field of a mapping as the user has written it, with the comments that an edit must keep.
type fieldText struct {
	lines      []string // of the whole file
	key, value *yaml.Node
}

// end returns the number of the field's last line, which may have only the closing bracket of a list.
func (f fieldText) end() int {
	last := lastLine(f.value)
	if f.value.Style != yaml.FlowStyle {
		return last
	}

	for i, line := range f.lines[last:] {
		text := strings.TrimSpace(line)
		if strings.HasPrefix(text, "]") {
			return last + i + 1
		}
		if text != "" && !strings.HasPrefix(text, "#") {
			break
		}
	}
	return last
}

// isCommentedList reports whether the value is a list of several lines, of which some have a comment.
func (f fieldText) isCommentedList() bool {
	return f.value.Kind == yaml.SequenceNode && f.end() > f.key.Line && len(f.comments()) > 0
}

func (f fieldText) indent() string { return strings.Repeat(" ", f.key.Column-1) }

func (f fieldText) itemsIn(line int) []*yaml.Node {
	return sets.Filter(f.value.Content, func(item *yaml.Node) bool { return item.Line == line })
}

// commentIn returns the comment in the line with this number. After an item, only the parser can tell it from a # in quotes.
func (f fieldText) commentIn(line int) string {
	text := f.lines[line-1]
	items := f.itemsIn(line)
	if start := strings.Index(text, "#"); len(items) == 0 && start >= 0 {
		return text[start:]
	}

	for _, node := range append(items, f.value) {
		if node.LineComment != "" && strings.HasSuffix(text, node.LineComment) {
			return node.LineComment
		}
	}
	return ""
}

// comments returns each comment as a line of its own.
func (f fieldText) comments() (lines []string) {
	for line := f.key.Line; line <= f.end(); line++ {
		if comment := f.commentIn(line); comment != "" {
			lines = append(lines, f.indent()+comment)
		}
	}
	return lines
}

// withItems returns the field as a list in block style. An item that stays keeps its place and its comment.
func (f fieldText) withItems(items []*yaml.Node) []string {
	itemIndent := f.indent() + "  "
	if f.value.Style != yaml.FlowStyle {
		itemIndent = strings.Repeat(" ", f.value.Column-1)
	}

	var lines []string
	for line := f.key.Line; line <= f.end(); line++ {
		var written []string
		if line == f.key.Line {
			written = append(written, f.indent()+f.key.Value+":")
		}
		for _, old := range f.itemsIn(line) {
			if i := slices.IndexFunc(items, func(item *yaml.Node) bool { return item.Value == old.Value }); i >= 0 {
				written = append(written, itemIndent+itemText(items[i]))
				items = slices.Delete(items, i, i+1)
			}
		}

		comment := f.commentIn(line)
		if comment != "" && len(written) > 0 {
			written[len(written)-1] += " " + comment
		} else if comment != "" {
			written = []string{itemIndent + comment}
		}
		lines = append(lines, written...)
	}

	for _, item := range items {
		lines = append(lines, itemIndent+itemText(item))
	}
	return lines
}

// itemsOf returns the values of a valid line such as "missing: 404" or "missing: [404, 410]".
func itemsOf(line string) []*yaml.Node {
	var root yaml.Node
	_ = yaml.Unmarshal([]byte(line), &root)

	value := root.Content[0].Content[1]
	if value.Kind == yaml.SequenceNode {
		return value.Content
	}
	return []*yaml.Node{value}
}

func itemText(item *yaml.Node) string {
	text, _ := yaml.Marshal(item) // cannot fail for a parsed scalar
	return "- " + strings.TrimSpace(string(text))
}
