package jepsen

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"raftlab/linearizability/internal/source"
)

// depthMax limits the nesting of values. The transactions of Elle, the deepest values in public histories, have four levels.
const depthMax = 100

// parser reads EDN (https://github.com/edn-format/edn) and JSON. It treats commas as spaces, as EDN does, and so accepts the
// trailing comma that people leave in JSON.
type parser struct {
	text  string
	at    int
	json  bool
	exact bool            // see History.Exactly
	twins map[string]bool // see table.twins
	raw   bool            // each number stays as it is written, and each tag stays
	depth int
	dry   bool // check the text, and return no values
	// The elements of lists that are not closed yet, and of those that are. Otherwise each list would need memory of its own.
	open, closed []any
	boxes        *boxes    // nil if the parser reads only one value
	spellings    spellings // of the numbers that skip has seen
	naming       bool      // the next value is the name of a field in JSON, which has quotes also if it is a number
}

var (
	errClosing = errors.New("a closing bracket has no opening bracket")
	errDeep    = fmt.Errorf("brackets or tags are nested deeper than %d levels, which is the limit", depthMax)
)

// next returns the next value, io.EOF at the end of the text, or errClosing before a closing bracket.
func (p *parser) next() (any, error) {
	p.space()
	if p.at == len(p.text) {
		return nil, io.EOF
	}
	switch c := p.text[p.at]; c {
	case '"':
		text, err := p.quoted()
		numeric := (p.dry || p.exact) && !p.naming && numeral(text)
		switch {
		case err != nil:
			return nil, err
		case p.dry:
			p.noteString(text, numeric)
			return nil, nil
		case numeric, p.exact && p.twins[text]:
			return `"` + text + `"`, nil
		case text == "" && p.twins[text]:
			return nil, nil
		}
		return text, nil
	case '[', '(':
		closing := byte(']')
		if c == '(' {
			closing = ')'
		}
		list, _, err := p.list(closing, false)
		if p.dry || err != nil {
			return nil, err
		}
		return p.boxes.list(list, len(p.closed)), nil
	case '{':
		return p.mapping()
	case ']', ')', '}':
		return nil, errClosing
	case '#':
		return p.dispatch()
	}
	return p.atom()
}

func (p *parser) noteString(text string, numeric bool) {
	switch {
	case numeric:
		p.spellings |= inQuotes
	case mimics(text, p.json):
		p.spellings |= mimicking
	default:
		p.spellings |= plainString
	}
}

// skip checks the next value, and returns its text.
func (p *parser) skip() (string, error) {
	p.space()
	start := p.at
	p.dry = true
	_, err := p.next()
	p.dry = false
	return p.text[start:p.at], err
}

// spaces are the bytes with which a space or a comment can begin.
var spaces = byteSet(" \n\t,\r\f:;#/\xef\xc2")

func byteSet(members string) (all [256]bool) {
	for _, c := range []byte(members) {
		all[c] = true
	}
	return all
}

// taggedMap matches an event of EDN such as #jepsen.history.Op{...}, which is no comment in JSON.
var taggedMap = regexp.MustCompile(`^#[\w.]+\{`)

// space skips spaces and comments.
func (p *parser) space() {
	for p.at < len(p.text) {
		c := p.text[p.at]
		if c == ' ' || c == ',' {
			p.at++
			continue
		}
		if !spaces[c] {
			return
		}
		rest := p.text[p.at:]
		switch {
		case c == ':' && !p.json:
			return
		case c == '\n', c == '\t', c == '\r', c == '\f', c == ':':
			p.at++
		case c == ';' && !p.json, p.json && (c == '#' && !taggedMap.MatchString(rest) || strings.HasPrefix(rest, "//")):
			end := strings.IndexAny(rest, "\r\n")
			if end < 0 {
				end = len(rest)
			}
			p.at += end
		case strings.HasPrefix(rest, "\ufeff"), strings.HasPrefix(rest, "\u00a0"): // a byte order mark between two joined files, and a space from a web page
			_, size := utf8.DecodeRuneInString(rest)
			p.at += size
		default:
			return
		}
	}
}

// dispatch reads what follows a # in EDN. A tag is a level of nesting, because it encloses the next value.
func (p *parser) dispatch() (any, error) {
	if strings.HasPrefix(p.text[p.at:], "#{") {
		p.at++
		list, _, err := p.list('}', false)
		if p.dry {
			return nil, err
		}
		return Set(list), err
	}
	if p.depth++; p.depth > depthMax {
		return nil, errDeep
	}
	defer func() { p.depth-- }()
	switch rest := p.text[p.at:]; {
	case strings.HasPrefix(rest, "#_"):
		for ; strings.HasPrefix(p.text[p.at:], "#_"); p.space() {
			p.at += 2
			if _, err := p.next(); err != nil { // #_ hides the next value
				return nil, err
			}
		}
	case strings.HasPrefix(rest, "##"): // ##Inf
		p.at += 2
		return p.tagged("##")
	default: // a tag, as in #jepsen.history.Op{...}
		p.at++
		name, _, err := p.token()
		if err != nil {
			return nil, err
		}
		return p.tagged("#" + name)
	}
	return p.next()
}

// tagged reads the value after a tag. The tag is dropped, because a store may return a plain string for a #uuid.
func (p *parser) tagged(tag string) (any, error) {
	value, err := p.next()
	switch {
	case err != nil:
		return nil, err
	case p.dry:
		p.spellings |= mimicking
	case p.raw:
		return withTag(tag, value), nil
	case p.exact && p.twins[tag]:
		return Atom(tag + " " + exporting.text(value)), nil
	}
	return value, nil
}

// list returns the elements up to a closing bracket, and their number.
func (p *parser) list(closing byte, named bool) (elements List, n int, err error) {
	first := len(p.open)
	p.at++
	if p.depth++; p.depth > depthMax {
		return nil, 0, errDeep
	}
	for ; ; n++ {
		p.naming = named && p.json && n%2 == 0
		element, err := p.next()
		switch {
		case err == errClosing && p.text[p.at] == closing:
			p.at++
			p.depth--
			p.naming = false
			if !p.dry {
				p.closed = append(p.closed, p.open[first:]...)
				elements = p.closed[len(p.closed)-n : len(p.closed) : len(p.closed)]
				p.open = p.open[:first]
			}
			return elements, n, nil
		case err == errClosing:
			return nil, 0, fmt.Errorf("%c closes a bracket that needs %c", p.text[p.at], closing)
		case err == io.EOF:
			return nil, 0, io.ErrUnexpectedEOF
		case err != nil:
			return nil, 0, err
		case !p.dry:
			p.open = append(p.open, element)
		}
	}
}

func (p *parser) mapping() (any, error) {
	start := p.at
	elements, n, err := p.list('}', true)
	switch {
	case err != nil:
		return nil, err
	case n%2 != 0:
		return nil, fmt.Errorf("the map %s has a key without a value", short(p.text[start:p.at]))
	case p.dry:
		return nil, nil
	}
	m := make(Map, n/2)
	for i := range m {
		m[i] = Entry{elements[2*i], elements[2*i+1]}
	}
	return m, nil
}

// ends are the characters that end an atom. In JSON, a colon does too.
var ends = byteSet(" \n\t,\r\f[](){}\";")

func (p *parser) atom() (any, error) {
	token, small, err := p.token()
	switch {
	case err != nil, token == "":
		return nil, err
	case p.dry:
		if small > 0 || numeral(token) {
			p.spellings |= bare
		}
		if small <= 0 && token[len(token)-1] != 'N' && plainNumber(token) != token {
			p.spellings |= withPoint
		}
		if isSymbol(token) {
			p.spellings |= symbol
		}
		return nil, nil
	case small > 0 && small < len(smallNumbers):
		return smallNumbers[small], nil
	case small <= 0 && (!p.exact && !p.raw || token[len(token)-1] == 'N'):
		token = plainNumber(token)
	}
	return p.boxes.atom(token), nil
}

// token returns the text of an atom, or no text for nil. If it has only digits, small is the number, or len(smallNumbers) for a larger one.
func (p *parser) token() (token string, small int, err error) {
	start := p.at
	if strings.HasPrefix(p.text[start:], `\`) { // a character, such as \a or \;
		_, size := utf8.DecodeRuneInString(p.text[start+1:])
		p.at += 1 + size
	}
	text, at := p.text, p.at
	for ; at < len(text) && text[at]-'0' <= 9; at++ {
		small = min(10*small+int(text[at]-'0'), len(smallNumbers))
	}
	digits := at
	for at < len(text) && !ends[text[at]] && (text[at] != ':' || !p.json) {
		at++
	}
	if p.at, token = at, text[start:at]; at > digits || token == "" || token[0] < '1' || token[0] > '9' {
		small = -1
	}
	switch {
	case token == "nil" && !p.json, token == "null" && p.json:
		return "", 0, nil
	case p.json && small <= 0 && token != "0" && token != "true" && token != "false" && !number(token):
		return "", 0, fmt.Errorf("%s is not JSON: text needs double quotes", strconv.Quote(token))
	}
	return token, small, nil
}

// word returns the next value as text: without the colon of a keyword, and without the quotes of a string.
func (p *parser) word() (string, error) {
	p.space()
	if p.at == len(p.text) {
		return "", io.EOF
	}
	switch c := p.text[p.at]; {
	case c == '"':
		text, err := p.quoted()
		return withoutColon(text), err
	case c == '#' || ends[c]:
		value, err := p.next()
		return Text(value), err
	}
	token, _, err := p.token()
	return strings.TrimPrefix(token, ":"), err
}

// withoutColon returns the name of a keyword that has become a string.
func withoutColon(text string) string {
	if text == ":" {
		return text
	}
	return strings.TrimPrefix(text, ":")
}

// smallNumbers are shared, because the lists in a history repeat them millions of times.
var smallNumbers = func() (all [1000]any) {
	for n := range all {
		all[n] = Atom(strconv.Itoa(n))
	}
	return all
}()

// quoted reads a string. EDN and JSON have the same escapes, except that JSON writes large characters as two \u escapes.
func (p *parser) quoted() (string, error) {
	rest := p.text[p.at+1:]
	end := strings.IndexByte(rest, '"')
	if end >= 0 && strings.IndexByte(rest[:end], '\\') < 0 {
		p.at += end + 2
		return rest[:end], nil
	}
	var b strings.Builder
	for i := 0; i < len(rest); i++ {
		switch c := rest[i]; {
		case c == '"':
			p.at += i + 2
			return b.String(), nil
		case c != '\\':
			b.WriteByte(c)
		case i+1 == len(rest):
		case rest[i+1] == 'u':
			r, size := unicodeEscape(rest[i:])
			if size == 0 {
				return "", fmt.Errorf("%q is not a valid escape", rest[i:min(len(rest), i+6)])
			}
			if utf16.IsSurrogate(r) { // WriteRune would make all of them equal
				return "", source.HalfCharacter(rest[i : i+size])
			}
			b.WriteRune(r)
			i += size - 1
		default:
			i++
			at := strings.IndexByte(`ntrbf"\/`, rest[i])
			if at < 0 {
				return "", fmt.Errorf("\\%c is not a valid escape", rest[i])
			}
			b.WriteByte("\n\t\r\b\f\"\\/"[at])
		}
	}
	return "", io.ErrUnexpectedEOF
}

// unicodeEscape reads an escape such as \u00e9, or the two escapes of a character above U+FFFF. An invalid escape has the size 0.
func unicodeEscape(text string) (r rune, size int) {
	unit := func(text string) rune {
		if len(text) < 6 || text[:2] != `\u` {
			return -1
		}
		n, err := strconv.ParseUint(text[2:6], 16, 32)
		if err != nil {
			return -1
		}
		return rune(n)
	}
	first := unit(text)
	if first < 0 {
		return 0, 0
	}
	if utf16.IsSurrogate(first) {
		if r := utf16.DecodeRune(first, unit(text[6:])); r != utf8.RuneError {
			return r, 12
		}
	}
	return first, 6
}
