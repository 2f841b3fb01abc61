package known

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Line returns a finding as one item of the list `findings`, without its empty fields.
func Line(f Finding) string {
	var all yaml.Node
	_ = all.Encode(f) // it has only texts and a flag

	item := yaml.Node{Kind: yaml.MappingNode, Style: yaml.FlowStyle}
	for field := range slices.Chunk(all.Content, 2) {
		value := field[1]
		if value.ShortTag() == "!!str" {
			value.Style = yaml.DoubleQuotedStyle
		}
		if value.Value != "" || len(value.Content) > 0 {
			item.Content = append(item.Content, field...)
		}
	}

	text, _ := yaml.Marshal(&item) // the same
	return "- " + strings.TrimSpace(string(text))
}
