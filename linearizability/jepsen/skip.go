package jepsen

import (
	"fmt"
	"slices"
	"strings"

	"raftlab/internal/memory"
	"raftlab/linearizability/internal/mapping"
)

// skipMeaning is the meaning of a text whose lines are no operations, such as the notes of a test.
const skipMeaning = "skip"

// skip empties the lines that contain a text with this meaning. A line that names a function stays, so that no violation gets lost.
func (d *declarations) skip(text string) (string, error) {
	if len(d.skips) == 0 {
		return text, nil
	}
	err := memory.Room(int64(len(text)))
	if err != nil {
		return "", err
	}

	var kept strings.Builder
	kept.Grow(len(text))
	for line := range strings.Lines(text) {
		isNamed := slices.ContainsFunc(d.skips, func(r mapping.Rule) bool { return strings.Contains(line, r.Field) })
		if isNamed && !d.namesFunction(line) {
			d.skipped++
			line = "\n"
		}
		kept.WriteString(line)
	}
	return kept.String(), nil
}

// namesFunction reports whether a cell or a value of a line, in any format, is a known or a declared function.
func (d *declarations) namesFunction(line string) bool {
	for part := range strings.FieldsFuncSeq(line, func(r rune) bool { return strings.ContainsRune("{}[],;|\t:\"", r) }) {
		word := plainName(strings.TrimSpace(part))
		isDeclared := slices.ContainsFunc(d.ofUser, func(r mapping.Rule) bool {
			return plainName(r.Word) == word && slices.Contains(mapping.Functions, r.Meaning)
		})
		if !numeral(word) && (isDeclared || slices.Contains(mapping.Functions, word) || synonyms[word] != "") {
			return true
		}
	}
	return false
}

// checkSkipped refuses rules that have skipped nothing.
func (d *declarations) checkSkipped() error {
	if len(d.skips) > 0 && d.skipped == 0 {
		return fmt.Errorf("%s: no line contains this text, or each that does names a function, and so may be an operation", mapping.Option(d.skips...))
	}
	return nil
}
