package jepsen

import (
	"slices"
	"strings"
	"unicode"

	"raftlab/internal/history/advice"
)

// CSV has no types, so writeCell gives several spellings one meaning: it drops spaces, and knows many words for null and for the
// booleans. That is harmless only if the clients do not use two of them.

// dataCell is a cell with a key or a value.
type dataCell struct {
	meaning
	spelling string
	line     int
	isSent   bool // by a client; otherwise, the store has returned it, or the function has no use for it
}

// hasSpaces reports whether the cell has a text with spaces around it. A store that adds or drops them has changed the value.
func (c dataCell) hasSpaces() bool {
	word := strings.TrimSpace(c.spelling)
	return word != c.spelling && !isNullWord(word)
}

// meaning is what the reader makes of a cell.
type meaning struct {
	keyColumn int // from 1; 0 for a value
	json      string
}

// checkSpellings refuses a text in which two keys or two values would become one, or a written value would become an empty cell. It
// reads the rows twice, so that it need remember only the cells that the reader changes.
func (s sheet) checkSpellings(d declarations) (err error) {
	changed := map[meaning]dataCell{}
	s.eachDataCell(d, mayChange, func(c dataCell) {
		_, known := changed[c.meaning]
		if (c.isSent || c.hasSpaces()) && !known {
			changed[c.meaning] = c
		}
	})
	if len(changed) == 0 {
		return nil
	}

	s.eachDataCell(d, func(string) bool { return true }, func(c dataCell) {
		first, found := changed[c.meaning]
		hidesValue := c.keyColumn == 0 && isNullWord(strings.TrimSpace(first.spelling)) && strings.TrimSpace(first.spelling) != ""
		hidesPart := s.keepsSpaces && c.isSent && c.keyColumn == 0 && c.spelling != "" && isNullWord(c.spelling)
		if err == nil && hidesPart {
			err = advice.At(c.line, "the text %q would count as an empty cell, but can be a part of a longer text; convert the file to JSON", c.spelling)
		}
		if err == nil && found && first.spelling != c.spelling && (c.isSent || hidesValue || first.hasSpaces()) {
			err = advice.At(c.line, "the cell %q would count as %q in line %d; if they are the same, spell them alike, and otherwise convert the file to JSON",
				short(c.spelling), short(first.spelling), first.line)
		}
	})
	return err
}

// checkJoinedWords refuses a result such as "na" that counts as another text, although appends such as "n" and "a" can have made it.
func (s sheet) checkJoinedWords(d declarations) (err error) {
	if !s.hasAppends() {
		return nil
	}

	parts := map[string]bool{}
	isShort := func(cell string) bool { return cell != "" && len(cell) < len("false") }
	s.eachDataCell(d, isShort, func(c dataCell) {
		if c.isSent && c.keyColumn == 0 {
			parts[c.spelling] = true
		}
	})

	isWord := func(cell string) bool { return isNullWord(cell) || isBooleanWord(cell) && cell != lower(cell) }
	s.eachDataCell(d, func(cell string) bool { return cell != "" && isWord(cell) }, func(c dataCell) {
		if err == nil && !c.isSent && isJoined(c.spelling, parts) {
			err = advice.At(c.line, "the result %q can be a word for null or a boolean, or the text that the appends have made; convert the file to JSON", c.spelling)
		}
	})
	return err
}

// isJoined reports whether two or more of the parts make up a word.
func isJoined(word string, parts map[string]bool) bool {
	for i := 1; i < len(word); i++ {
		if parts[word[:i]] && (parts[word[i:]] || isJoined(word[i:], parts)) {
			return true
		}
	}
	return false
}

// withoutLayout gives a list or a map of JSON one text, whatever its spaces and the order of its fields.
func withoutLayout(json string) string {
	if json[0] != '[' && json[0] != '{' {
		return json
	}
	p := parser{text: json, json: true, raw: true, boxes: new(boxes)}
	value, err := p.next()
	if err != nil { // the reader of JSON reports it
		return json
	}
	return exporting.text(value)
}

// mayChange reports whether the reader may take a cell for another one.
func mayChange(cell string) bool {
	if cell == "" {
		return false
	}
	return cell != strings.TrimSpace(cell) || strings.IndexAny(cell, `"[{`) == 0 || isNullWord(cell) || isBooleanWord(cell) && cell != lower(cell)
}

// eachDataCell yields the keys and values with a wanted spelling. The text has passed writeRow.
func (s sheet) eachDataCell(d declarations, wanted func(spelling string) bool, yield func(dataCell)) {
	m := mapper{declarations: d}
	var columns []*field
	for _, name := range s.header {
		columns = append(columns, m.find(&m.root, nil, name))
	}

	rows := s.reader("", s.text)
	rows.ReuseRecord = true
	for {
		from := rows.InputOffset()
		cells, err := rows.Read()
		if err != nil {
			return
		}
		if s.hasNoData(cells) {
			continue
		}
		line, _ := rows.FieldPos(0)

		row := s.text[from:rows.InputOffset()]
		trimmed := slices.Clone(cells)
		s.trim(rows, trimmed, row)

		for i, spelling := range s.spellings(cells, trimmed, row)[:len(columns)] {
			if !wanted(spelling) {
				continue
			}
			function := functionOfRow(&m, columns, cells)
			as := columns[i].roleFor(function)
			if !slices.Contains([]role{keyRole, valueRole, newRole, expectedRole, resultRole}, as) {
				continue
			}

			var json strings.Builder
			s.writeCell(&json, trimmed[i], as == keyRole)
			writes := function != "" && !isRead(function) && function != "delete" && function != "release"
			c := dataCell{meaning{0, withoutLayout(json.String())}, spelling, s.above + line, writes && (as == valueRole || as == newRole)}
			if as == keyRole {
				c.keyColumn, c.isSent = i+1, true
			}
			yield(c)
		}
	}
}

func functionOfRow(m *mapper, columns []*field, cells []string) string {
	for i, column := range columns {
		if column.role != functionRole {
			continue
		}
		if f := m.functionIn(cell{field: column, word: strings.TrimSpace(cells[i])}); f != "" {
			return f
		}
	}
	return ""
}

func (s sheet) hasLeadingSpace(row string) bool {
	for cell := range strings.SplitSeq(strings.Trim(row, "\n"), string(s.separator)) {
		if strings.TrimLeftFunc(cell, unicode.IsSpace) != cell {
			return true
		}
	}
	return false
}

// spellings returns the cells of a row with their spaces, unless the spaces align the columns.
func (s sheet) spellings(cells, trimmed []string, row string) []string {
	switch {
	case s.keepsSpaces:
		return cells
	case s.padded || s.isPaddedRow(row):
		return trimmed
	case !s.hasLeadingSpace(row):
		return cells
	}

	untrimmed := s.reader("", row)
	untrimmed.TrimLeadingSpace = false
	all, err := untrimmed.Read()
	if err != nil { // a space stands before a quote, and so belongs to no cell
		return cells
	}
	return all
}
