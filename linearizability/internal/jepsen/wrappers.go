package jepsen

import (
	"fmt"
	"slices"
	"strings"

	"raftlab/linearizability/internal/mapping"
)

// checkOtherLists refuses a wrapper that has operations beside its history, unless the user ignores their field. The parser stands at the
// wrapper, which the reader has checked.
func (r *mapReader) checkOtherLists(p parser, history place) error {
	return p.eachField(func(name string) error {
		p.space()
		from := p.at
		if from == history.from {
			p.at = history.to
			return nil
		}

		text, err := p.skip()
		f := r.root.inner[name]
		if err != nil || f.isDeclared("") || !r.hasOperations(text) {
			return err
		}

		r.line += strings.Count(p.text[r.counted:from], "\n")
		r.counted = from
		return fmt.Errorf("the fields %s and %s both have a list of operations; join the lists, or leave one out, as with %s",
			history.field.path, f.path, mapping.Option(f.rule("").As(ignoredRole.String())))
	})
}

// hasOperations reports whether a value is a list with an operation or an event of a client, or another wrapper. Other maps do not count,
// because the results of a checker quote operations.
func (r *mapReader) hasOperations(value string) bool {
	m := mapper{declarations: r.declarations}
	p := parser{text: value, json: r.json}
	var element record
	if p.atMap() {
		return m.read(&p, &element) == errWrapper
	}
	if strings.IndexAny(value, "[(") != 0 {
		return false
	}

	for at, c := range value {
		if c != '{' {
			continue
		}
		err := m.read(&parser{text: value, at: at, json: r.json}, &element)
		client := element.cells[clientRole].word
		isNoFault := client != "" && client != "nemesis" || slices.Contains(mapping.Functions, element.f)
		if err == nil && isNoFault && element.isOfClient() {
			return true
		}
	}
	return false
}
