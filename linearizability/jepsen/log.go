package jepsen

import (
	"fmt"
	"strings"
	"unicode"

	"raftlab/internal/advice"
)

const acceptedLog = "0 :invoke :write 1"

// readLog reads the lines of a history.txt, and the same lines in a jepsen.log, where each line has a prefix:
//
//	0	:invoke	:write	1
//	INFO  jepsen.util - 0	:invoke	:write	1
//	2025-06-23 13:09:52,409{GMT}	INFO	[jepsen worker 0] jepsen.util: 0	:invoke	:write	1
//
// The function op->str of jepsen.print writes these lines. An error follows the value. A log has many other lines, and errors can have
// several lines. In a history.txt, a line that only looks like an event is an error, because the missing event could change the verdict.
func readLog(text string) (t *table, torn string, err error) {
	t = newTable(text)
	t.reading.Accepted = acceptedLog
	if err = t.reserve("\n"); err != nil {
		return nil, "", err
	}
	number, end, only := 0, 0, false
	border := 0 // the first line after an event that ends a test or begins one
	for line := range strings.Lines(text) {
		number, end = number+1, end+len(line)
		process, kind, f, rest := eventLine(line)
		if kind != 0 && len(t.rows) == 0 {
			only = strings.TrimLeft(strings.Fields(line)[0], ":\ufeff") == process
		}
		if kind == 0 {
			if border == 0 && len(t.rows) > 0 && bordersTest(line) {
				border = number
			}
			if !only {
				continue
			}
			if words := strings.Fields(line); len(words) > 2 && whole(words[0]) && words[1][0] == ':' && words[2][0] == ':' {
				return nil, "", advice.At(number, "%s is not an operation such as 0 :invoke :read nil", short(strings.TrimSpace(line)))
			}
			continue
		}
		if border > 0 && types[kind] == Invoke && process != "nemesis" {
			return nil, "", advice.At(number, "the log has operations of a second test, which begins with a new database; split the log at line %d, and check each part", border)
		}
		p := parser{text: text[:end], at: end - len(rest)}
		value, err := p.skip()
		switch {
		case err == nil || strings.TrimSpace(rest) == "":
		case !strings.HasSuffix(line, "\n"):
			return t, fmt.Sprintf("line %d is cut off and was dropped", number), nil
		default:
			return nil, "", advice.At(number, "%w", unfinished(err))
		}
		cause := strings.TrimPrefix(strings.TrimSpace(p.text[p.at:]), ":")
		t.add(row{line: int32(number), index: noIndex, process: t.name(process), kind: kind, f: t.name(f), err: t.name(cause),
			from: uint32(p.at - len(value)), to: uint32(p.at)}, p.spellings)
	}
	return t, "", nil
}

// bordersTest reports whether jepsen.core/run! wrote the line before the first operation of a test, or after the last one.
func bordersTest(line string) bool {
	return strings.Contains(line, "jepsen.core") && strings.Contains(line, "Run complete") || strings.Contains(line, "Running test") && strings.Contains(line, "jepsen")
}

// eventLine finds the type of an event in a line, with the process before it, and the function and the rest of the line after it. The
// kind is 0 if the line has no event.
func eventLine(line string) (process string, kind uint8, f, rest string) {
	for i, mark := range [...]string{":invoke", ":ok", ":fail", ":info"} { // in the order of types
		before, after, found := strings.Cut(line, mark)
		if !found || before == "" || !blank(before[len(before)-1]) || after == "" || !blank(after[0]) {
			continue
		}
		tabs := before[len(before)-1] == '\t' && after[0] == '\t' // other messages have no tabs, so the process can have any name
		before, after = strings.TrimSpace(before), strings.TrimLeft(after, " \t")
		process = strings.TrimLeft(before[strings.LastIndexAny(before, " \t")+1:], ":\ufeff")
		if !strings.HasPrefix(after, ":") || process == "" || !tabs && !whole(process) && process != "nemesis" {
			continue
		}
		end := strings.IndexFunc(after, unicode.IsSpace)
		if end < 0 {
			end = len(after)
		}
		return process, uint8(i + 1), after[1:end], after[end:]
	}
	return "", 0, "", ""
}

func blank(c byte) bool { return c == ' ' || c == '\t' }
