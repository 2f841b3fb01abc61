package jepsen

import (
	"cmp"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"raftlab/internal/history/advice"
	"raftlab/internal/history/memory"
	"raftlab/linearizability/internal/mapping"
)

const acceptedCSV = "0,put,x,1,10,20 below the header client,op,key,value,call,return"

// titleLinesMax is the number of lines that may stand above the header.
const titleLinesMax = 10

// sheet is a text in CSV. Its rows are operations or events.
type sheet struct {
	text        string // from the header on
	above       int    // the lines before the header
	separator   rune
	header      []string
	names       []string // the header as JSON
	events      bool
	padded      bool
	keepsSpaces bool
	isKey       []bool // by column
}

// findSheet looks for a header with at least three known columns.
func (d declarations) findSheet(text string) (s sheet, found bool) {
	m := mapper{declarations: d}
	s.text = text
	for line := range strings.Lines(text) {
		if s.above > titleLinesMax || strings.Contains(line, "{") || strings.Contains(line, ":invoke") {
			break
		}
		for _, s.separator = range ",;\t|" {
			s.header, _ = s.reader("", line).Read() // a line that is no CSV has no columns
			s.isKey = make([]bool, len(s.header))
			known := map[role]bool{}
			for i, name := range s.header {
				s.header[i] = strings.Trim(name, " #\u00a0")
				as := m.find(&m.root, nil, s.header[i]).role
				known[as], s.isKey[i] = true, as == keyRole
			}
			delete(known, unknownRole)
			delete(known, ignoredRole)
			isEDNComment := line[0] == ';' && s.separator != ';'
			if len(known) >= 3 && !isEDNComment {
				s.events = !known[callRole]
				s.padded = s.isPadded()
				s.keepsSpaces = !s.padded && s.hasAppends()
				return s, true
			}
		}
		s.text = s.text[len(line):]
		s.above++
	}
	return s, false
}

// isPadded reports whether spaces align the columns: the header has one beside a separator, or the first row after most of them.
func (s sheet) isPadded() bool {
	header, rest, _ := strings.Cut(s.text, "\n")
	first, _, _ := strings.Cut(rest, "\n")
	return s.spacesAtSeparators(header) > 0 || s.isPaddedRow(first)
}

func (s sheet) isPaddedRow(row string) bool { return 2*s.spacesAtSeparators(row) > len(s.header) }

func (s sheet) spacesAtSeparators(line string) int {
	return strings.Count(line, " "+string(s.separator)) + strings.Count(line, string(s.separator)+" ")
}

// hasAppends reports whether a space at the end of one cell can be in the middle of another.
func (s sheet) hasAppends() bool {
	return slices.ContainsFunc([]string{"append", "Append", "APPEND"}, func(f string) bool {
		return strings.Contains(s.text, f+string(s.separator)) || strings.Contains(s.text, `"`+f+`"`)
	})
}

// checkTitle refuses a line above the header that has its columns and a function, as after sorting the file.
func (s sheet) checkTitle(title string) error {
	isFunction := func(cell string) bool {
		name := plainName(cell)
		return !numeral(name) && (slices.Contains(mapping.Functions, name) || synonyms[name] != "")
	}
	for i, line := range strings.Split(title, "\n") {
		cells, _ := s.reader("", line).Read() // a line that is no CSV has no columns
		isRow := len(cells) == len(s.header) && line[0] != '#' && slices.ContainsFunc(cells, isFunction)
		if isRow {
			return advice.At(i+1, "an operation stands above the header; move line %d to the top", s.above+1)
		}
	}
	return nil
}

func (s sheet) reader(above, text string) *csv.Reader {
	r := csv.NewReader(io.MultiReader(strings.NewReader(above), strings.NewReader(text)))
	r.Comma = s.separator
	r.FieldsPerRecord = -1
	r.TrimLeadingSpace = s.separator != '\t' && !s.keepsSpaces
	return r
}

// The rows leave garbage, which Go may collect only after the memory is full. So fromCSV asks for room again after each step.
const (
	stepBytes    = 1 << 20
	garbageBytes = 32 * stepBytes
)

// fromCSV returns a text in CSV as JSON lines with the same line numbers, and any other text as it is.
func (d *declarations) fromCSV(text string) (string, error) {
	if isJSON(text) {
		return text, nil
	}
	s, found := d.findSheet(text)
	if !found {
		return text, nil
	}
	d.isCSV = true
	title := strings.TrimSuffix(text, s.text)
	err := s.checkTitle(title)
	if err != nil {
		return "", err
	}
	for i, line := range strings.Split(title, "\n") {
		if strings.TrimSpace(line) != "" {
			d.unread.Add(i + 1)
		}
	}

	addedBytes := len("{,}") // to each row
	for _, name := range s.header {
		s.names = append(s.names, exporting.text(name)+":")
		addedBytes += len(name) + len(`"":""`)
	}
	size := len(text) + min(strings.Count(text, "\n")+1, len(text)/len(s.header))*addedBytes
	if err := memory.Room(int64(size + min(size, garbageBytes))); err != nil {
		return "", err
	}

	var out strings.Builder
	out.Grow(size)
	rows := s.reader(strings.Repeat("\n", s.above), s.text)
	rows.ReuseRecord = true
	for written, asked := 1, int64(0); ; {
		from := max(0, rows.InputOffset()-int64(s.above))
		cells, err := rows.Read()
		if errors.Is(err, io.EOF) {
			return out.String(), cmp.Or(s.checkSpellings(*d), s.checkJoinedWords(*d))
		}
		if err != nil {
			return "", advice.With(err, func(r *advice.Refusal) {
				if syntax, ok := errors.AsType[*csv.ParseError](err); ok {
					r.Line = syntax.StartLine
				}
			})
		}
		line, _ := rows.FieldPos(0)
		if isComment(cells) {
			d.unread.Add(line)
		}
		if s.hasNoData(cells) {
			continue
		}

		if rows.InputOffset() > asked+stepBytes {
			asked = rows.InputOffset()
			err = memory.Room(garbageBytes)
		}
		if err != nil {
			return "", err
		}

		out.WriteString(strings.Repeat("\n", line-written))
		written = line
		s.trim(rows, cells, s.text[from:rows.InputOffset()-int64(s.above)])
		if err := s.writeRow(&out, cells); err != nil {
			return "", advice.At(line, "%w", err)
		}
	}
}

func areEmpty(cells []string) bool {
	return !slices.ContainsFunc(cells, func(cell string) bool { return strings.TrimSpace(cell) != "" })
}

// hasNoData reports whether a row is empty, a comment or the header, which joined files repeat.
func (s sheet) hasNoData(cells []string) bool {
	isHeader := slices.EqualFunc(cells, s.header, func(cell, name string) bool { return strings.Trim(cell, " #\u00a0\ufeff") == name })
	return isHeader || isComment(cells) || areEmpty(cells)
}

func isComment(cells []string) bool { return strings.HasPrefix(cells[0], "#") && areEmpty(cells[1:]) }

// rounded matches what a spreadsheet leaves of a long number.
var rounded = regexp.MustCompile(`^\d([.,]\d{1,5})?E\+[1-9]\d$`)

func (s sheet) writeRow(out *strings.Builder, cells []string) error {
	if len(cells) < len(s.header) || !areEmpty(cells[len(s.header):]) {
		return fmt.Errorf("the header has %d columns, but this row has %d", len(s.header), len(cells))
	}

	out.WriteByte('{')
	for i, name := range s.header {
		cell := cells[i]
		if strings.Contains(cell, "E+") && rounded.MatchString(cell) {
			return fmt.Errorf("the column %s has %s, which a spreadsheet has rounded; use the original file", name, cell)
		}
		out.WriteString(s.names[i])
		s.writeCell(out, cell, s.isKey[i])
		out.WriteByte(',')
	}
	out.WriteByte('}')
	return nil
}

// trim drops the spaces around the cells of the row that the reader has just read. If spaces align the columns, those in quotes stay.
func (s sheet) trim(rows *csv.Reader, cells []string, row string) {
	if s.keepsSpaces {
		return
	}
	for i, cell := range cells {
		trimmed := strings.TrimSpace(cell)
		staysWhole := trimmed == cell || isQuoted(rows, i, row) && (s.padded || s.isPaddedRow(row))
		if !staysWhole {
			cells[i] = trimmed
		}
	}
}

func isQuoted(rows *csv.Reader, cell int, row string) bool {
	firstLine, _ := rows.FieldPos(0)
	line, column := rows.FieldPos(cell)
	row = strings.TrimLeft(row, "\r\n")
	for range line - firstLine {
		_, row, _ = strings.Cut(row, "\n")
	}
	return column <= len(row) && row[column-1] == '"'
}

func isNullWord(cell string) bool {
	is := func(word string) bool { return strings.EqualFold(cell, word) }
	return len(cell) <= len("<nil>") && slices.ContainsFunc([]string{"", "null", "nil", "<nil>", "none", "nan", "na", "n/a"}, is)
}

func isBooleanWord(cell string) bool {
	return strings.EqualFold(cell, "true") || strings.EqualFold(cell, "false")
}

// writeCell writes a cell as JSON. A word in a key stays as it is.
func (s sheet) writeCell(out *strings.Builder, cell string, isKey bool) {
	isEmpty := cell == "" || !isKey && isNullWord(cell)
	switch {
	case isEmpty && s.events:
		out.WriteString("null")
	case isEmpty:
		out.WriteString(`""`)
	case !isKey && isBooleanWord(cell):
		out.WriteString(lower(cell))
	case strings.ContainsAny(cell[:1], `-0123456789"[{`) && cell == strings.TrimSpace(cell) && json.Valid([]byte(cell)):
		out.WriteString(strings.ReplaceAll(cell, "\n", " "))
	case strings.ContainsAny(cell, "\"\\\n"):
		out.WriteString(exporting.text(cell))
	default:
		out.WriteByte('"')
		out.WriteString(cell)
		out.WriteByte('"')
	}
}
