package jepsen

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"raftlab/internal/history/memory"
	"raftlab/linearizability/internal/mapping"
)

// skipMeaning is the meaning of a text whose lines are no operations, such as the notes of a test.
const skipMeaning = "skip"

// skip empties the lines that contain a text with this meaning. A line that may belong to an operation stays, so that no violation gets lost.
func (d *declarations) skip(text string) (string, error) {
	if len(d.skips) == 0 {
		return text, nil
	}
	err := memory.Room(int64(len(text)))
	if err != nil {
		return "", err
	}

	forms := lineForms{mapper: mapper{declarations: *d}}
	forms.sheet, forms.hasSheet = d.findSheet(text)

	var kept strings.Builder
	kept.Grow(len(text))
	for line := range strings.Lines(text) {
		isNamed := slices.ContainsFunc(d.skips, func(r mapping.Rule) bool { return strings.Contains(line, r.Field) })
		if isNamed && !forms.mayBeOperation(line) {
			d.skipped++
			line = "\n"
		}
		kept.WriteString(line)
	}
	return kept.String(), nil
}

// lineForms judges single lines. It asks each reader, because the notes of a file can hide its format.
type lineForms struct {
	mapper
	sheet    sheet
	hasSheet bool
}

// partOfRecord matches a field, or an indented element of a list, in a record of several lines.
var partOfRecord = regexp.MustCompile(`^\s*("[^"]*"\s*:|:\S+\s)|^\s+("[^"]*"|[-\d.]+),?\s*$`)

func (l *lineForms) mayBeOperation(line string) bool {
	return eventIn(line).kind != 0 || brokenEvent.MatchString(line) || l.namesFunction(line) || l.isRow(line) || l.hasRecord(line) || partOfRecord.MatchString(line)
}

// isRow reports whether a line of CSV has the three cells that each operation and each event needs.
func (l *lineForms) isRow(line string) bool {
	if !l.hasSheet {
		return false
	}
	cells, _ := l.sheet.reader("", line).Read() // a line that is no CSV has no cells
	return len(slices.DeleteFunc(cells, func(cell string) bool { return cell == "" })) >= 3
}

// hasRecord reports whether a map in the line has the fields of an operation or of an event, also if its function is a number or is not
// known. A map that goes on in the next line may have them.
func (l *lineForms) hasRecord(line string) bool {
	var r record
	for at, c := range line {
		if c != '{' {
			continue
		}
		err := l.read(&parser{text: line, at: at, json: isJSON(line[at:])}, &r)
		if errors.Is(err, io.ErrUnexpectedEOF) || r.isOfClient() {
			return true
		}
	}
	return false
}

// isOfClient reports whether a map may be an operation or an event of a client. The type info is no sign of that: notes have it too, and a
// call without its completion has the same unknown outcome.
func (r *record) isOfClient() bool {
	client := r.cells[clientRole].word
	status := lower(r.cells[statusRole].word)
	hasClient := client != "" && client != "nemesis"
	hasOutcome := status != "" && status != string(Info)
	if r.f == "" {
		return hasClient && hasOutcome
	}
	return hasClient || hasOutcome || r.cells[callRole].given()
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
		return fmt.Errorf("%s: no line contains this text, or each that does may belong to an operation", mapping.Option(d.skips...))
	}
	return nil
}
