package jepsen

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"raftlab/linearizability/internal/mapping"
	"raftlab/linearizability/internal/source"
)

// habits are what all records of a history show, and a single one does not.
type habits struct {
	called         map[string]int  // by function
	confirmed      map[string]bool // the functions whose field "ok" is true somewhere
	confirmsWrites bool            // put is one of them
	deniesWrites   bool            // it is false in a put that has no other sign of an error
	confirmsSwaps  bool            // a field of its own says that a cas has swapped
	findsEmpty     bool            // a read has found a key with an empty value
	findsNothing   bool            // the field "found" of a read is false
	written        map[string]bool
	noReturn       map[string]bool // the times 0 and -1, if they stand for a missing reply
	valueBytes     int             // enough for the values of all events

	returns, keys           bool
	writes, writtenValues   bool
	reads, resultFields     bool
	results, lists, appends bool
}

// sampledMax is the number of records of each function from which the reader learns what further fields mean.
const sampledMax = 1000

// The survey asks for memory after each surveyStep records. recordBytes is what the list of the records and the set of the written
// values need for each record when they grow.
const (
	surveyStep  = 1 << 16
	recordBytes = 96
)

// survey notes what a record shows about the whole file.
func (o *operationReader) survey(r *record, at position) error {
	for _, c := range r.all {
		c.isInRecords = true
		if c.roleFor(r.f) == unknownRole {
			r.unclear = cmp.Or(r.unclear, r.checkUnknown(c))
			c.spread.note(r, c)
		}
		if c.hint == remarkHint && c.word != "" {
			o.doubtRemark(c)
		}
	}
	err := cmp.Or(o.checkCall(r), r.unclear)
	if err != nil {
		return fmt.Errorf("%w; %s", err, acceptedRecord)
	}

	o.note(r, o.json)
	o.records = append(o.records, at)
	if o.called[r.f] <= sampledMax && slices.Contains(mapping.Functions, r.f) {
		o.sample = append(o.sample, record{all: slices.Clone(r.all), keys: slices.Clone(r.keys), f: r.f, cells: r.cells})
	}
	if len(o.records)%surveyStep == 0 {
		return source.Room(int64(len(o.records)+2*surveyStep) * recordBytes)
	}
	return nil
}

// checkUnknown refuses an unknown field that seems to be an outcome, an argument or a result.
func (r *record) checkUnknown(c cell) error {
	asOutcome := statusRole
	if r.cells[statusRole].given() || r.cells[okRole].given() { // a record has one status, but any number of errors
		asOutcome = errorRole
	}

	isVersion := (c.hint == versionHint || c.hint == conditionHint) && numeral(c.word)
	var among []role
	switch {
	case c.word == "" || isVersion || c.hint == foundHint || c.roleIn != nil:
		return nil
	case c.isBoolean():
		among = []role{ignoredRole, okRole, swappedRole}
	case !numeral(c.word) && outcomeOf(c.word) > succeeded:
		among = []role{asOutcome, ignoredRole}
	case c.in == topLevel || c.isZero() || c.hint == incidentalHint || c.hint == replyHint:
		return nil
	case c.in == inInput:
		among = []role{ignoredRole, keyRole, valueRole}
	default:
		among = []role{ignoredRole, resultRole, asOutcome}
	}
	return fmt.Errorf("the field %s is not known, and may change what the operation means; use %s", short(c.path), c.choice("", among...))
}

// checkCall refuses a record without a time or a function.
func (o *operationReader) checkCall(r *record) error {
	c := r.cells[functionRole]
	switch {
	case r.cells[callRole].word == "":
		return fmt.Errorf("the operation has no field call, with the time of its request; %s", o.offer(callRole))
	case r.f == "":
		return fmt.Errorf("the operation has no field op with a function such as get or put (Go saves only exported fields); %s", o.offer(functionRole))
	case !whole(c.word) && !c.isBoolean():
		return nil
	}

	// Other programs number their functions in other ways, so the arguments must fit.
	value := r.cells[valueRole]
	hasCondition := slices.ContainsFunc(r.all, func(c cell) bool { return c.hint == conditionHint })
	fitsValue := r.f == "get" && value.isZero() || r.f == "put" && (value.word != "" || hasCondition) || r.f == "append" && !value.isZero()
	_, isDeclared := c.declaredWord("")
	if isDeclared || fitsValue && r.cells[keyRole].given() && !r.cells[expectedRole].given() {
		return nil
	}
	return fmt.Errorf("the field %s is %s, and the operation does not fit porcupine's key-value model (0 get, 1 put, 2 append); "+
		"name its function, as in %s", c.path, c.word, c.wordRule("").Choice("get", "put", "cas", "delete"))
}

// strangers returns the fields that may have a role which the records lack.
func (m *mapper) strangers() []*field {
	return slices.DeleteFunc(slices.Clone(m.fields[:min(len(m.fields), listedMax)]), func(f *field) bool {
		return !f.spread.hasWords || f.role != unknownRole || f.roleIn != nil || f.hint == incidentalHint
	})
}

// offeredMax limits the options in an error.
const offeredMax = 4

// offer returns the advice for a role that no field has.
func (m *mapper) offer(missing role) string {
	var options []string
	for _, f := range m.strangers() {
		options = append(options, f.choice("", missing))
	}
	if len(options) == 0 {
		return "record it, or name its field with " + mapping.Option(mapping.Rule{Field: "FIELD", Meaning: missing.String()})
	}
	return "if another field has it, use " + strings.Join(options[:min(len(options), offeredMax)], " or ")
}

func (h *habits) note(r *record, json bool) {
	f := r.f
	h.called[f]++
	h.returns = h.returns || r.cells[returnRole].given()
	h.keys = h.keys || r.cells[keyRole].given()
	h.appends = h.appends || f == "append"
	h.confirmsSwaps = h.confirmsSwaps || f == "cas" && r.swapped().isTrue()
	h.deniesWrites = h.deniesWrites || isWrite(f) && r.success().isFalse() && len(r.errors) == 0
	if r.success().isTrue() {
		h.confirmed[f] = true
		h.confirmsWrites = h.confirmsWrites || isWrite(f)
	}

	call := r.cells[callRole].word
	reply := r.cells[returnRole].word
	if (reply == "0" || reply == "-1") && call[0] != '-' && call != reply {
		h.noReturn[reply] = true
	}

	if isRead(f) {
		result := r.result()
		h.reads = true
		h.valueBytes += max(len(result.text), len("null"))
		h.resultFields = h.resultFields || result.given() || r.cells[foundRole].given() || r.cells[statusRole].given() || len(r.errors) > 0
		h.results = h.results || !result.isZero()
		h.findsEmpty = h.findsEmpty || result.word == "" && r.cells[foundRole].isTrue()
		h.findsNothing = h.findsNothing || r.cells[foundRole].isFalse()
		h.lists = h.lists || strings.HasPrefix(result.text, "[")
		return
	}

	argument := r.argument()
	h.valueBytes += 2 * (len(argument.text) + len(r.cells[expectedRole].text) + len("[null,]"))
	h.writes = h.writes || isWrite(f)
	h.writtenValues = h.writtenValues || argument.word != ""
	if f != "delete" { // its value is Go's zero value, which a read may return for an absent key
		h.written[argument.word] = true
	}
	if f == "cas" && strings.HasPrefix(argument.text, "[") {
		pair := parser{text: argument.text, at: 1, json: json}
		_, _ = pair.skip() // the model reports a wrong pair
		next, _ := pair.skip()
		h.written[wordOf(next, json)] = true
	}
}

// hasWritten reports whether a value is that of a write or, with appends, begins with one.
func (h *habits) hasWritten(value string) bool {
	for end := 1; h.appends && end < len(value); end++ {
		if h.written[value[:end]] {
			return true
		}
	}
	return h.written[value]
}

// missing returns an error if something that the verdict needs may be in a field that the reader does not know.
func (o *operationReader) missing() error {
	strangers := o.strangers()
	hasDeclaredResult := slices.ContainsFunc(o.fields, func(f *field) bool { return f.isDeclared("get") || f.isDeclared("read") })
	switch {
	case !o.returns:
		return fmt.Errorf("no operation has the field return, with the time of its reply; %s", o.offerReturn())
	case o.writes && !o.writtenValues:
		return fmt.Errorf("no write has the field value; %s", o.offer(valueRole))
	case o.reads && !o.results && len(strangers) > 0:
		return fmt.Errorf("no read has a result, and the field %s may have it; use %s", strangers[0].path, strangers[0].choice("", resultRole, ignoredRole))
	case o.reads && !o.resultFields && !hasDeclaredResult:
		return fmt.Errorf("no read has the field output or value (Go saves only exported fields); %s", o.offerEmptyReads())
	case !o.keys && len(strangers) > 0:
		return fmt.Errorf("the field %s may name a key; use %s", strangers[0].path, strangers[0].choice("", keyRole, ignoredRole))
	}
	return nil
}

// offerReturn names a field that has a time after the call in the last record, whatever its name suggests.
func (o *operationReader) offerReturn() string {
	call, _, _ := parseTime(o.present.cells[callRole].word, plainTime)
	for _, c := range o.present.all {
		at, _, isTime := parseTime(c.word, plainTime)
		if isTime && call.before(at) && (c.role == unknownRole || c.role == resultRole) {
			return "if another field has it, use " + c.choice("", returnRole)
		}
	}
	return o.offer(returnRole)
}

// offerEmptyReads returns the advice for a file whose reads all lack the field that its writes have for the value.
func (o *operationReader) offerEmptyReads() string {
	value := slices.IndexFunc(o.fields, func(f *field) bool { return f.role == valueRole && f.isInRecords })
	for _, read := range []string{"get", "read"} {
		if value >= 0 && o.called[read] > 0 {
			return "if all reads have found nothing, use " + o.fields[value].choice(read, resultRole)
		}
	}
	return o.offer(resultRole)
}
