package jepsen

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/internal/history/advice"
	"raftlab/linearizability/internal/mapping"
)

// instant is a time as a file gives it.
type instant struct {
	whole    time.Duration // in the unit of the file
	fraction uint32        // billionths of this unit
}

func (a instant) before(b instant) bool {
	return a.whole < b.whole || a.whole == b.whole && a.fraction < b.fraction
}

// notation is a way to write times. Times in two notations cannot be compared.
type notation struct {
	name string
	unit time.Duration // zero if the file does not say it
}

var (
	plainTime = notation{"a number", 0}
	zonedDate = notation{"a date with a time zone", time.Nanosecond}
	localDate = notation{"a date without a time zone", time.Nanosecond}
)

const unitPattern = `(unix|epoch|mono)?((?P<ns>ns|nanos?)|(?P<us>us|micros?)|(?P<ms>ms|millis?)|(?P<s>s|secs?|seconds))?`

// notationOf returns the notation of the numbers in a field such as call_ms. The pattern ends with unitPattern.
func notationOf(field string, pattern *regexp.Regexp) notation {
	for i, part := range pattern.FindStringSubmatch(plainName(field)) {
		name := pattern.SubexpNames()[i]
		if name != "" && part != "" {
			unit, _ := time.ParseDuration("1" + name) // each group is named after a unit
			return notation{"a number of " + name, unit}
		}
	}
	return plainTime
}

var separators = strings.NewReplacer("_", "", "-", "", " ", "", "\u00a0", "", ".", "", "@", "", "(", "", ")", "", "?", "")

// plainName gives ClientId, client_id and "Client ID" one spelling.
func plainName(field string) string { return separators.Replace(strings.ToLower(field)) }

// parseTime reads a date, or a number in the given notation.
func parseTime(text string, numbers notation) (at instant, in notation, ok bool) {
	text = strings.TrimSpace(text)
	if n, err := strconv.ParseInt(plainNumber(text), 10, 64); err == nil {
		return instant{whole: time.Duration(n)}, numbers, true
	}

	decimal := strings.Replace(text, ",", ".", 1)
	x, err := strconv.ParseFloat(decimal, 64)
	switch {
	case err != nil || math.IsNaN(x):
		return parseDate(text)
	case x >= math.MaxInt64:
		return instant{whole: math.MaxInt64}, numbers, true
	case x <= -never:
		return instant{whole: -never}, numbers, true
	}
	n := int64(math.Floor(x))
	fraction := x - math.Floor(x)
	point := strings.IndexByte(decimal, '.')
	if x > 0 && point > 0 && !strings.ContainsAny(decimal, "eExX_") { // a float64 has too few digits for a Unix time with nanoseconds
		n, _ = strconv.ParseInt(decimal[:point], 10, 64) // ParseFloat has checked both parts
		fraction, _ = strconv.ParseFloat(decimal[point:], 64)
	}
	return instant{time.Duration(n), uint32(min(math.Round(fraction*1e9), 1e9-1))}, numbers, true
}

// zones are the ends of dates in ISO 8601, and in the result of Go's Time.String.
var zones = []string{"Z07:00", "", "Z0700", "Z07", " Z07:00", " Z0700", " -0700 MST", " UTC"}

func parseDate(text string) (at instant, in notation, ok bool) {
	text, _, _ = strings.Cut(text, " m=") // Time.String adds the monotonic clock
	if len(text) < len(time.DateTime) {
		return at, in, false
	}
	text = strings.Replace(text, "/", "-", 2) // as in the dates of Go's package log
	layout := time.DateTime
	if text[len(time.DateOnly)] == 'T' {
		layout = "2006-01-02T15:04:05"
	}

	for _, zone := range zones {
		date, err := time.Parse(layout+zone, text) // it accepts a fraction after the seconds
		if err != nil {
			continue
		}
		at.whole = max(date.Sub(time.Unix(0, 0)), -never)
		if zone == "" {
			return at, localDate, true
		}
		return at, zonedDate, true
	}
	return at, in, false
}

// never is the least time that stands for "no return". Users of porcupine write math.MaxInt64, or half of it.
const never = math.MaxInt64 / 2

// readTime reads the time in a field, and refuses one that cannot be compared with the earlier ones.
func (t *table) readTime(field, text string, numbers notation) (instant, error) {
	at, in, ok := parseTime(text, numbers)
	if !ok {
		return at, fmt.Errorf("the field %s is %s, but must be a number, or a time such as 2026-01-31T12:00:00.123Z", field, short(text))
	}
	if at.whole < 0 || at == (instant{}) || at.whole >= never {
		return at, nil
	}

	t.comma.note(text, ",")
	t.point.note(text, ".")
	t.notation = cmp.Or(t.notation, in)
	if in != t.notation {
		return at, fmt.Errorf("the field %s is %s, but an earlier time is %s; write all times alike", field, in.name, t.notation.name)
	}
	return at, nil
}

// decimalMark tells a decimal comma or point from one that separates thousands. If each time has the mark, both give the same order.
type decimalMark struct {
	ambiguous        string // the first time such as 1,234
	decimal, missing bool
}

var thousands = regexp.MustCompile(`^\s*[1-9]\d{0,2}[,.]\d{3}\s*$`)

func (m *decimalMark) note(time, mark string) {
	switch {
	case m.decimal:
	case !strings.Contains(time, mark):
		m.missing = m.missing || mark == "," || len(time) >= len("100") // a 2 beside 1.001 is a whole second
	case !thousands.MatchString(time):
		m.decimal = true
	case m.ambiguous == "":
		m.ambiguous = strings.Clone(time)
	}
}

func (m *decimalMark) check(name string) error {
	if m.ambiguous != "" && m.missing && !m.decimal {
		return fmt.Errorf("the %s in the time %s can separate thousands or a fraction; write each time without it, or each with it", name, m.ambiguous)
	}
	return nil
}

// forgetUnknownTimes removes the time -1, which Jepsen writes for an unknown one, unless the clock of the file has other negative times.
func (t *table) forgetUnknownTimes() {
	if slices.ContainsFunc(t.rows, func(e row) bool { return e.time < -1 || e.time < 0 && e.fraction != 0 }) {
		return
	}
	for i := range t.rows {
		t.rows[i].time = max(t.rows[i].time, 0)
	}
}

// shift makes all times positive if one is negative, as those of Java's System.nanoTime can be.
func (t *table) shift() {
	var first time.Duration
	for i := range t.rows {
		first = min(first, t.rows[i].time)
	}
	for i := 0; first < 0 && i < len(t.rows); i++ {
		r := &t.rows[i]
		if r.time != 0 || r.fraction != 0 || r.atZero {
			r.time += 1 - first
		}
	}
}

// scale makes nanoseconds of the times. Those with a fraction and without a unit are seconds, as from Python's time.time(), unless they
// are too large for that.
func (t *table) scale() {
	t.shift()

	var last time.Duration
	unit := t.notation.unit
	for i := range t.rows {
		last = max(last, t.rows[i].time)
		if unit == 0 && t.rows[i].fraction != 0 {
			unit = time.Second
		}
	}
	if unit == 0 {
		return
	}

	for unit > 1 && last >= never/unit {
		unit /= 1000
	}
	for i := range t.rows {
		r := &t.rows[i]
		r.time = r.time*unit + time.Duration(r.fraction)*unit/time.Second
	}
}

var (
	// eventTime matches the plain names for the time of an event.
	eventTime = regexp.MustCompile(`^(event|wall|unix|epoch|mono|real|log)?(timestamp|time|ts|t|at|when|datetime|date|stamp)` + unitPattern + `$`)
	// vagueTime matches those of them that may also mean a thread, a term or a place.
	vagueTime = wholeName(`(event|log)?(t|at|when|stamp)`)
	// someTime matches the names of other fields that may mean the time.
	someTime = regexp.MustCompile(`time|stamp|clock|tick|nano|micro|milli|mono|wall|unix|elapsed|instant|^(now|start|begin|call|invoke)|edat$|` +
		`(^|[-_ /.])(at|ts|ns|us|ms|secs?|seconds)$`)
	// otherTime matches the names of durations, and of times at which no event happens.
	otherTime = regexp.MustCompile(`latency|duration|time.?out|took|rtt|ttl|lease|deadline|expir|delay|wait|sleep`)
)

// clock follows a field that the reader does not know, because it may be the time of the events.
type clock struct {
	field         string
	isNamedAsTime bool

	events     int  // that have the field
	inCall     bool // a duration is only in completions
	undated    bool // some value is no time of this century
	unreadable bool
	latest     instant
	backLine   int // the first line in which its value falls

	latestNumbers []float64       // in a value that is unreadable
	ofProcess     map[name]string // the first value of each
	moves         bool            // within a process, unlike the number of a thread
}

// unknownField is a field of an event with its text.
type unknownField struct{ name, text string }

// noteUnknown keeps a field of the present event. Of a map, it keeps the fields too, as in {"meta": {"time": 5}}.
func (r *mapReader) noteUnknown(field, text string) {
	word := wordOf(text, r.json)
	if word != "" {
		r.unknown = append(r.unknown, unknownField{field, word})
	}
	if !strings.HasPrefix(text, "{") {
		return
	}

	p := parser{text: text, json: r.json}
	_ = p.eachField(func(inner string) error { // the text is valid
		text, err := p.skip()
		r.noteUnknown(field+"."+lower(inner), text)
		return err
	})
}

func (c *clock) note(e *row, text string) {
	at, _, ok := parseTime(text, plainTime)
	c.events++
	c.inCall = c.inCall || e.is(Invoke)
	c.unreadable = c.unreadable || !ok
	c.undated = c.undated || !isRecent(at)
	if !c.moves {
		c.ofProcess[e.process] = cmp.Or(c.ofProcess[e.process], text)
		c.moves = c.ofProcess[e.process] != text
	}

	falls := at.before(c.latest)
	if !ok && c.isNamedAsTime {
		numbers := numbersIn(text)
		falls = slices.Compare(numbers, c.latestNumbers) < 0
		c.latestNumbers = numbers
	}
	if falls {
		c.backLine = cmp.Or(c.backLine, int(e.line))
	}
	c.latest = at
}

var numberInTime = regexp.MustCompile(`\d+(\.\d+)?`)

// numbersIn returns the parts of a time such as 9:59:01.5. They can confirm the order of the lines, but are too uncertain to change it.
func numbersIn(text string) (numbers []float64) {
	for _, digits := range numberInTime.FindAllString(text, -1) {
		n, _ := strconv.ParseFloat(digits, 64) // the pattern matches only numbers
		numbers = append(numbers, n)
	}
	return numbers
}

// isRecent reports whether a number is a Unix time between 2001 and 2065, in seconds or a smaller unit.
func isRecent(at instant) bool {
	for at.whole >= 1e12 {
		at.whole /= 1000
	}
	return 1e9 <= at.whole && at.whole < 3e9
}

// isAmbiguous reports whether the name is vague, and the values do not prove that it means a time.
func (c *clock) isAmbiguous() bool {
	return vagueTime.MatchString(plainName(c.field)) && (c.undated || !c.moves)
}

func (c *clock) looksLikeTime() bool {
	if c.isAmbiguous() {
		return c.moves || !c.undated
	}
	if c.unreadable || otherTime.MatchString(c.field) {
		return false
	}
	return !c.undated || c.isNamedAsTime || c.inCall && someTime.MatchString(c.field)
}

// clocksMax limits the work for a file whose events all have other fields.
const clocksMax = 100

// noteClocks follows the unknown fields of a client's event.
func (r *mapReader) noteClocks(e *row) {
	r.clientEvents++
	for _, f := range r.unknown {
		i := slices.IndexFunc(r.clocks, func(c clock) bool { return c.field == f.name })
		if i < 0 && len(r.clocks) < clocksMax {
			i = len(r.clocks)
			r.clocks = append(r.clocks, clock{field: f.name, isNamedAsTime: eventTime.MatchString(plainName(f.name)) && r.fieldAt(f.name) != nil, ofProcess: map[name]string{}})
		}
		if i >= 0 {
			r.clocks[i].note(e, f.text)
		}
	}
}

// otherTimeField returns the field that has the times of the events in the place of "time", if there is one. If that is not certain, it
// refuses a field that looks like a time and contradicts the order of the lines.
func (r *mapReader) otherTimeField() (string, error) {
	indexed := !slices.ContainsFunc(r.rows, func(e row) bool { return !e.indexed() })
	var certain []string
	for _, c := range r.clocks {
		ordersNothing := indexed || c.backLine == 0
		if c.isNamedAsTime && !c.isAmbiguous() && c.events == r.clientEvents && !(ordersNothing && c.unreadable) {
			certain = append(certain, c.field)
		}
	}
	if len(certain) == 1 {
		return certain[0], nil
	}

	for _, c := range r.clocks {
		if c.backLine > 0 && c.looksLikeTime() && !indexed {
			return "", advice.At(c.backLine, "%w", mapping.Rule{Field: c.field}.Ask(advice.EventFields,
				"the field %s looks like a time, and contradicts the order of the lines", c.field))
		}
	}
	return "", nil
}
