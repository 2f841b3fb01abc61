// Package transcript renews the output that a page shows for a command.
//
// The author of a page chooses passages of the output, and writes `...` for the lines between them. [Renew] finds the same passages in
// today's output by the labels of their first and last entries, such as `title` or `fault`, so all other words may have changed.
package transcript

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const omission = "...\n"

var (
	// figure matches a number, a duration such as 1m12s, or a hash.
	figure = regexp.MustCompile(`\b[0-9a-f]{12,}\b|\d(,\d|[\d.hmµns])*`)
	// labelled captures the first word of a line, after its time. A line that continues another is indented further, and doesn't match.
	// The label of a failure in `go test` is its verdict.
	labelled = regexp.MustCompile(`^(?: {0,7}\d[\d.hms]*s  | {4}\w+\.go:\d+: want \w+, got )?(\S+)`)
	// wrongCount captures the words that a counter's violation always has. In real time, timing decides whether it also names the node that
	// served the read, a single addition to blame, further violations, or other failed checks.
	wrongCount = regexp.MustCompile(`(?m)(FAIL: counter: read) \(.*?\)(.*?)(?:(?:, as if|;| ·) .*)?$`)
	// waiting matches the lines that only a slow machine prints.
	waiting = regexp.MustCompile(`(?m)^(?: *\d[\d.hms]*s  )?(compiling|still) .*\n`)
)

// entry is a line with the lines that continue it.
type entry struct{ label, text string }

func (e entry) firstLine() string {
	line, _, _ := strings.Cut(e.text, "\n")
	return line
}

func entriesOf(text string) (all []entry) {
	for line := range strings.Lines(text) {
		switch found := labelled.FindStringSubmatch(line); {
		case found != nil:
			all = append(all, entry{found[1], line})
		case line == "\n" || len(all) == 0:
			all = append(all, entry{"", line})
		default:
			all[len(all)-1].text += line
		}
	}
	return all
}

// Alike reports whether two texts differ at most in their figures, their spacing, and the clauses that depend on timing.
func Alike(a, b string) bool {
	return slices.Equal(steadyWords(a), steadyWords(b))
}

func steadyWords(text string) []string {
	text = wrongCount.ReplaceAllString(text, "$1$2")
	return strings.Fields(figure.ReplaceAllString(text, "N"))
}

// Renew returns the passages of `output` that correspond to those of `shown`. It fails if the output lacks one of them.
func Renew(shown, output string) (string, error) {
	rest := entriesOf(waiting.ReplaceAllString(output, ""))
	passages := strings.Split("\n"+shown, "\n"+omission)

	var renewed strings.Builder
	for i, passage := range passages {
		isFirst, isLast := i == 0, i == len(passages)-1
		old := entriesOf(strings.TrimPrefix(passage, "\n"))
		if len(old) == 0 && len(passages) > 1 {
			continue
		}

		begin := 0
		end := len(rest)
		if !isFirst {
			begin = beginOf(old, rest)
		}
		if !isLast && begin >= 0 {
			end = endOf(old, rest, begin)
		}
		if begin < 0 || end < 0 {
			return "", fmt.Errorf("the output has no passage like this one; choose another in the page:\n%s", passage)
		}

		if begin > 0 {
			renewed.WriteString(omission)
		}
		chosen := rest[begin:end]
		rest = rest[end:]
		if !isLast {
			kept, omitted := cutLike(old[len(old)-1], chosen[len(chosen)-1])
			chosen[len(chosen)-1] = kept
			rest = slices.Concat(entriesOf(omitted), rest)
		}
		for _, e := range chosen {
			renewed.WriteString(e.text)
		}
	}

	if len(rest) > 0 {
		renewed.WriteString(omission)
	}
	return renewed.String(), nil
}

// cutLike ends an entry at the line at which the page ends it. If that line has changed, the entry stays whole.
func cutLike(shown, current entry) (kept entry, omitted string) {
	old := slices.Collect(strings.Lines(shown.text))
	lines := slices.Collect(strings.Lines(current.text))
	for i, line := range slices.Backward(lines) {
		if Alike(line, old[len(old)-1]) {
			return entry{current.label, strings.Join(lines[:i+1], "")}, strings.Join(lines[i+1:], "")
		}
	}
	return current, ""
}

// beginOf returns the index of the entry with which a passage begins, or -1. Of several with its label, it prefers an unchanged one.
func beginOf(passage, output []entry) int {
	first := passage[0]
	if i := slices.IndexFunc(output, func(e entry) bool { return Alike(e.firstLine(), first.firstLine()) }); i >= 0 {
		return i
	}
	return slices.IndexFunc(output, func(e entry) bool { return e.label == first.label })
}

// endOf returns the index after the entry with which a passage ends, or -1. The passage keeps its number of entries with that label.
func endOf(passage, output []entry, begin int) int {
	last := passage[len(passage)-1].label
	missing := 0
	for _, e := range passage {
		if e.label == last {
			missing++
		}
	}

	for i := begin; i < len(output); i++ {
		if output[i].label == last {
			missing--
		}
		if missing == 0 {
			return i + 1
		}
	}
	return -1
}
