package jepsen

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"raftlab/internal/history/advice"
)

const acceptedLog = "0 :invoke :write 1"

// logReader reads the lines of a history.txt, and the same lines in a jepsen.log, where each line has a prefix:
//
//	0	:invoke	:write	1
//	INFO  jepsen.util - 0	:invoke	:write	1
//	2025-06-23 13:09:52,409{GMT}	INFO	[jepsen worker 0] jepsen.util: 0	:invoke	:write	1
//
// The function op->str of jepsen.print writes these lines. An error follows the value after a tab, and can have several lines.
//
// A missing event could change the verdict, so no line is dropped without a word. A line that resembles an event is refused. A history.txt
// has only events, the rest of their errors, and comments, so each other line is refused there too. The remaining lines are counted.
type logReader struct {
	*table
	unprefixed int   // events
	stranger   error // refuses the first line that a history.txt cannot have
	inError    bool  // the last event has an error
	border     int   // the first line after an event that ends a test or begins one
}

// readLog describes in `torn` a text that ends too early.
func readLog(text string) (t *table, torn string, err error) {
	r := logReader{table: newTable(text)}
	r.reading.Accepted = acceptedLog
	if err = r.reserve("\n"); err != nil {
		return nil, "", err
	}

	number, end := 0, 0
	for line := range strings.Lines(text) {
		number, end = number+1, end+len(line)
		var mayBeCut bool
		if e := eventIn(line); e.kind != 0 {
			mayBeCut, err = r.readEvent(e, number, end)
		} else {
			mayBeCut, err = r.leaveOut(line, number)
		}

		switch {
		case mayBeCut && !strings.HasSuffix(line, "\n") && len(r.rows) > 0:
			torn = fmt.Sprintf("line %d is cut off and was dropped", number)
		case err != nil:
			return nil, "", err
		}
	}

	isHistoryTxt := 2*r.unprefixed > len(r.rows)
	if isHistoryTxt && r.stranger != nil {
		return nil, "", r.stranger
	}
	return r.table, torn, nil
}

// readEvent reads the event of the line that ends at the position `end`.
func (r *logReader) readEvent(e eventText, number, end int) (mayBeCut bool, err error) {
	kind := types[e.kind]
	isOfClient := e.process != "nemesis"
	if r.border > 0 && kind == Invoke && isOfClient {
		return false, advice.At(number, "the log has operations of a second test, which begins with a new database; split the log at line %d, and check each part", r.border)
	}

	p := parser{text: r.text[:end], at: end - len(e.rest)}
	value, err := p.skip()
	if err != nil && strings.TrimSpace(e.rest) != "" {
		return true, advice.At(number, "%w", unfinished(err))
	}

	after := p.text[p.at:]
	cause := strings.TrimSpace(after)
	mayHaveError := !isOfClient || kind == Fail || kind == Info || kind == OK && strings.HasPrefix(after, "\t")
	switch {
	case cause == "":
	case eventIn("0"+after).kind != 0:
		return false, advice.At(number, "the line has a second event; give each event its own line")
	case !mayHaveError:
		return false, advice.At(number, "the value %s is followed by %s; put a text into double quotes, and a key with its value into brackets", short(value), short(cause))
	}

	r.inError = cause != ""
	if !e.hasPrefix {
		r.unprefixed++
	}
	r.add(row{line: int32(number), index: noIndex, process: r.name(e.process), kind: e.kind, f: r.name(e.f), err: r.name(strings.TrimPrefix(cause, ":")),
		from: uint32(p.at - len(value)), to: uint32(p.at)}, p.spellings)
	return false, nil
}

// brokenEvent matches a process with two keywords or with a type, at the beginning of a line or of its message.
var brokenEvent = regexp.MustCompile(`(^|[-:] )\d+(\s+:\S+\s+:|\s+:(?i:invoke|ok|fail|info)\b|\t:|\t(?i:invoke|ok|fail|info)\t)`)

// leaveOut counts a line without an event.
func (r *logReader) leaveOut(line string, number int) (mayBeCut bool, err error) {
	text := strings.TrimSpace(strings.TrimPrefix(line, "\ufeff"))
	refusal := func() error {
		return advice.At(number, "%s is not an operation such as 0 :invoke :read nil", short(text))
	}
	switch {
	case text == "":
		return false, nil
	case brokenEvent.MatchString(text):
		return true, refusal()
	case r.border == 0 && len(r.rows) > 0 && bordersTest(text):
		r.border = number
	}
	r.reading.Unread.Add(number)

	isComment := text[0] == '#' || text[0] == ';'
	continuesError := r.inError && !strings.Contains(strings.ToLower(text), string(Invoke))
	if r.stranger == nil && !isComment && !continuesError {
		r.stranger = refusal()
	}
	return !isComment && !strings.ContainsAny(text, " \t"), nil // a message has several words
}

// bordersTest reports whether jepsen.core/run! wrote the line before the first operation of a test, or after the last one.
func bordersTest(line string) bool {
	return strings.Contains(line, "jepsen.core") && strings.Contains(line, "Run complete") || strings.Contains(line, "Running test") && strings.Contains(line, "jepsen")
}

// eventText is an event in a line. The kind is 0 if the line has none.
type eventText struct {
	process, f, rest string
	kind             uint8
	hasPrefix        bool
}

// eventIn returns the first event of a line.
func eventIn(line string) eventText {
	for at := 1; at < len(line); at++ {
		if line[at] != ':' || !blank(line[at-1]) {
			continue
		}
		length := strings.IndexAny(line[at:], " \t")
		if length < 0 {
			break
		}
		if e := eventAround(line[:at], Type(line[at+1:at+length]), line[at+length:]); e.kind != 0 {
			return e
		}
	}
	return eventText{}
}

// eventAround returns the event whose type stands between two texts: after the process, and before the function.
func eventAround(before string, kind Type, after string) eventText {
	if kind != Invoke && kind != OK && kind != Fail && kind != Info {
		return eventText{}
	}
	hasTabs := before[len(before)-1] == '\t' && after[0] == '\t' // other messages have none
	before, after = strings.TrimSpace(strings.TrimPrefix(before, "\ufeff")), strings.TrimLeft(after, " \t")
	start := strings.LastIndexAny(before, " \t") + 1
	prefix, word := before[:start], before[start:]
	process := strings.TrimLeft(word, ":\ufeff")
	if process == "" || !strings.HasPrefix(after, ":") {
		return eventText{}
	}

	beginsMessage := prefix == "" || strings.HasSuffix(prefix, "- ") || strings.HasSuffix(prefix, ": ")
	isName := beginsMessage && !strings.ContainsAny(word[:1], ":{[(") // and no part of a map
	if !hasTabs && !whole(process) && process != "nemesis" && !isName {
		return eventText{}
	}

	end := strings.IndexFunc(after, unicode.IsSpace)
	if end < 0 {
		end = len(after)
	}
	return eventText{process: process, f: after[1:end], rest: after[end:], kind: kindOf(kind), hasPrefix: prefix != ""}
}

func blank(c byte) bool { return c == ' ' || c == '\t' }
