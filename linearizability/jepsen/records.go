package jepsen

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Porcupine has no file format. Its users save one record for each operation: a porcupine.Operation with an input and an output of their
// own, or a flat struct. This file finds what each field of such a record means.

// acceptedRecord ends the errors about records.
const acceptedRecord = `an accepted line is {"client":0,"op":"put","key":"x","value":"1","call":10,"return":20,"status":"ok"}`

// role is what a field of a record means.
type role int

const (
	unknownRole role = iota
	callRole
	returnRole
	clientRole
	nodeRole
	functionRole
	keyRole
	valueRole // what a write writes; in a flat record, also what a read returns
	expectedRole
	newRole
	resultRole
	statusRole
	errorRole
	okRole
	pendingRole
	foundRole
	swappedRole
	harmlessRole
	roles
)

// section is a part of a record.
type section int

const (
	topLevel section = iota
	inInput
	inOutput
)

func wholeName(pattern string) *regexp.Regexp { return regexp.MustCompile(`^(` + pattern + `)$`) }

const timeSuffix = `(timestamp|time|ts|at)?` + unitPattern

// roleNames match plain names. The first match counts.
var roleNames = [roles]*regexp.Regexp{
	callRole:     wholeName(`(t|ts|time)?(call|called|start|started|invoke|invoked|invocation|begin|requesttime)` + timeSuffix),
	returnRole:   wholeName(`(t|ts|time)?(return|returned|ret|end|ended|finish|finished|completed?|completion|responsetime)` + timeSuffix),
	clientRole:   wholeName(`(client|process|proc|worker|thread)(id)?|cid|pid`),
	nodeRole:     wholeName(`node`),
	functionRole: wholeName(`(op|operation)(type|kind|name)?|f|function|kind|type|method|action|command|cmd`),
	keyRole:      wholeName(`key|k|register|reg|object|obj|variable|var`),
	valueRole:    wholeName(`(write|put)?(value|val)|v|input|in|arg|written`),
	expectedRole: wholeName(`(old|expect|expected|compare)(value|val)?|from`),
	newRole:      wholeName(`new(value|val)?|to`),
	resultRole:   wholeName(`output|out|result|response|reply|got|observed|(read|return|returned|ret|got|observed)(value|val)`),
	statusRole:   wholeName(`(http)?(status|code|statuscode)|outcome`),
	errorRole:    wholeName(`(err|error|exception)(msg|message|text|str|string)?|(err|error|fail|failure)?reason`),
	okRole:       wholeName(`ok|success|succeeded`),
	pendingRole:  wholeName(`unknown|indeterminate|ambiguous|pending|timedout|timeout|maybe`),
	foundRole:    wholeName(`found|exists|present`),
	swappedRole:  wholeName(`swapped|casok|casapplied`),
	harmlessRole: wholeName(`|(op|req|request|seq)?id|index|seq|metadata|server|endpoint|attempts|retries|notes?|comment|(latency|duration).*`),
}

// sectionNames match the plain name of a section, or of a column such as Input.Key.
var sectionNames = [...]*regexp.Regexp{
	inInput:  regexp.MustCompile(`^(?:input|in|request|req|args|command|cmd|operation|op)(.*)`),
	inOutput: regexp.MustCompile(`^(?:output|out|result|response|resp|reply)(.*)`),
}

// column is a field that records can have.
type column struct {
	name string
	in   section
}

// meaning is what the name of a column says.
type meaning struct {
	column
	role    role
	opens   section  // if its value is a map
	numbers notation // of a time
}

func meaningOf(c column) *meaning {
	name := plainName(c.name)
	m := &meaning{column: c, role: roleOf(name, c.in)}
	if m.role == callRole || m.role == returnRole {
		m.numbers = notationOf(name, roleNames[m.role])
	}

	for _, s := range []section{inInput, inOutput} {
		parts := sectionNames[s].FindStringSubmatch(name)
		switch {
		case parts == nil || c.in != topLevel:
		case parts[1] == "":
			m.opens = s
		case m.role == unknownRole && (roleOf(parts[1], s) != unknownRole || strings.Contains(c.name, ".")):
			m.in = s
			m.role = roleOf(parts[1], s)
		}
	}
	return m
}

func roleOf(name string, in section) role {
	r := role(slices.IndexFunc(roleNames[1:], func(pattern *regexp.Regexp) bool { return pattern.MatchString(name) }) + 1)
	switch {
	case in == topLevel:
		return r
	case r == callRole, r == returnRole: // such as the start and the end of a range
		return unknownRole
	case r == clientRole, in == inOutput && r == keyRole:
		return harmlessRole
	case in == inOutput && r == valueRole:
		return resultRole
	case in == inOutput && r == functionRole:
		return statusRole
	}
	return r
}

// cell is a field of one record. The zero value is a missing field.
type cell struct {
	*meaning
	text string // as in the file
	word string // without quotes; empty for null
}

func (c cell) given() bool { return c.meaning != nil }

func (c cell) isNull() bool { return c.word == "" && c.text != `""` }

// isZero reports whether the cell has what Go writes for a field that was not set.
func (c cell) isZero() bool { return c.word == "" || c.text == "0" || c.text == "false" }

func (c cell) isBoolean() bool { return c.text == "true" || c.text == "false" }

func (c cell) isTrue() bool { return slices.Contains([]string{"true", "1", "yes"}, lower(c.word)) }

func (c cell) isFalse() bool { return slices.Contains([]string{"false", "0", "no"}, lower(c.word)) }

// record has a cell for each role.
type record struct {
	cells   [roles]cell
	unclear error // describes the first field that could be misread
}

// recordReader reads records. It remembers the meanings of their fields, which all records repeat.
type recordReader map[column]*meaning

// read reads the map at which the parser stands.
func (known recordReader) read(p *parser, in section, r *record) error {
	return p.eachField(func(name string) error {
		m := known[column{name, in}]
		if m == nil {
			m = meaningOf(column{name, in})
			known[column{name, in}] = m
		}

		p.space()
		if m.opens != topLevel && strings.HasPrefix(p.text[p.at:], "{") {
			return known.read(p, m.opens, r)
		}
		text, err := p.skip()
		if err == nil {
			r.unclear = cmp.Or(r.unclear, r.set(cell{m, text, wordOf(text, p.json)}))
		}
		return err
	})
}

// wordOf returns a valid value without its quotes. A collection stays as it is.
func wordOf(text string, json bool) string {
	if text == "" || strings.ContainsAny(text[:1], "[({") {
		return text
	}
	p := parser{text: text, json: json}
	word, _ := p.word()
	return word
}

func (r *record) set(c cell) error {
	role := c.role
	switch {
	case role == functionRole && (outcomeOf(c.word) != unsaid || lower(c.word) == string(Invoke)) && !whole(c.word): // Jepsen's :type
		role = statusRole
	case role == returnRole && c.isBoolean(): // such as "completed"
		role = okRole
	}
	earlier := r.cells[role]
	if earlier.word == "" {
		r.cells[role] = c
	}

	isFlag := role == okRole || role == pendingRole || role == foundRole || role == swappedRole
	switch {
	case role == harmlessRole || role == clientRole || c.word == "":
	case role == unknownRole:
		mayBeOutcome := c.isBoolean() || !whole(c.word) && outcomeOf(c.word) > succeeded
		if mayBeOutcome || c.in != topLevel && !c.isZero() {
			return fmt.Errorf("the field %s is not known, and may change what the operation means; rename or remove it", short(c.name))
		}
	case isFlag && !c.isTrue() && !c.isFalse():
		return fmt.Errorf("the field %s is %s, but must be true or false", c.name, short(c.text))
	case earlier.word != "" && earlier.word != c.word:
		return fmt.Errorf("the fields %s and %s seem to mean the same, but differ; remove one of them", earlier.name, c.name)
	}
	return nil
}

// isOperation reports whether a map is a whole operation, and neither an event nor a wrapper around a history.
func (r *record) isOperation() bool {
	status := r.cells[statusRole]
	isTyped := status.given() && lower(status.name) == "type"
	switch {
	case !r.cells[callRole].given(), lower(status.word) == string(Invoke), r.cells[clientRole].word == "nemesis":
		return false
	case isTyped:
		return r.cells[returnRole].given()
	}
	return true
}

var synonyms = map[string]string{
	"set": "put", "del": "delete", "compareandswap": "cas", "compareandset": "cas", "enq": "enqueue", "deq": "dequeue", "r": "read", "w": "write",
}

// numbered are the functions of the key-value model in porcupine_test.go, which the labs of MIT 6.5840 use too.
var numbered = map[string]string{"0": "get", "1": "put", "2": "append"}

// function returns the function in Jepsen's words.
func (r *record) function() (string, error) {
	c := r.cells[functionRole]
	f := lower(strings.TrimSpace(c.word))
	switch {
	case f == "":
		return "", errors.New("the operation has no field op with a function such as get or put (Go saves only exported fields)")
	case !whole(f) && !c.isBoolean():
		return cmp.Or(synonyms[plainName(f)], f), nil
	}

	// Other programs number their functions in other ways, so the arguments must fit.
	value := r.cells[valueRole]
	fitsValue := f == "0" && value.isZero() || f == "1" && value.word != "" || f == "2" && !value.isZero()
	if !fitsValue || !r.cells[keyRole].given() || r.cells[expectedRole].given() {
		return "", fmt.Errorf("the field %s is %s, and the operation does not fit porcupine's key-value model (0 get, 1 put, 2 append); "+
			"write the name of the function", c.name, f)
	}
	return numbered[f], nil
}
