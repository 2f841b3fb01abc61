package logs

import (
	"regexp"
	"strings"
	"unicode"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/internal/text/mask"
)

// This file reduces a line to the words that identify its place in a program, or to a form that a report can quote.

// A long message keeps both ends, because the reason of a wrapped error and the condition of an assertion come last.
const (
	gistHead = 40
	gistTail = 80
)

var (
	// stamp matches a word with which loggers begin their lines.
	stamp = regexp.MustCompile(`^\W*(` + strings.Join([]string{
		`[\d\WTZ]*`, // a date, a time, a process id, or a separator
		`Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec|Mon|Tue|Wed|Thu|Fri|Sat|Sun|UTC|AM|PM`,
		`[IWEF]\d{4,8}`,   // glog
		`\d+:[MSCX]`,      // Redis
		`[\w.-]+\[\d+\]:`, // syslog
		`(?i:pid|tid)\W*\d*`,
		`INFO|WARN|WARNING|ERROR|FATAL|CRITICAL`,
	}, "|") + `)\W*$`)

	// stampField matches the same anywhere in a line.
	stampField = regexp.MustCompile(`\b(time|ts|timestamp|pid|tid)=("[^"]*"|\S+)|^==\d+==|\(\d+\) (panicked)|` +
		`\[?\d{4}[-/]\d\d[-/]\d\d[T ]\d\d:\d\d:\d\d[\d.,:+Z-]*\]?`)

	smallNumber = regexp.MustCompile(`^\d{1,3} [a-z]+ `)
)

// Gist returns a line of a log for a title.
func Gist(line string) string {
	text := []rune(withoutStamps(line))
	if len(text) <= gistHead+gistTail {
		return string(text)
	}
	return string(text[:gistHead]) + "…" + string(text[len(text)-gistTail:])
}

// withoutStamps returns the message of a line, without the times and process ids, which differ in each run.
func withoutStamps(line string) string {
	line = messageOf(strings.ToValidUTF8(mask.Plain(line), "\uFFFD"))
	words := strings.Fields(stampField.ReplaceAllString(line, "$3"))
	for len(words) > 1 && stamp.MatchString(words[0]) {
		if smallNumber.MatchString(strings.Join(words, " ")) { // as in "3 entries are missing"
			break
		}
		words = words[1:]
	}
	return humanize.Printable(strings.Join(words, " "))
}

// reasonWordsMax leaves room for the end of a wrapped error.
const reasonWordsMax = 24

// WordsOf returns the words of a node's line that are the same on each node, in each run, and after an edit of the program.
func WordsOf(node, line string) string {
	return firstWords(withoutName(node, withoutStamps(line)), reasonWordsMax)
}

func withoutName(node, line string) string {
	if !strings.Contains(line, node) {
		return line
	}
	return regexp.MustCompile(`\b`+regexp.QuoteMeta(node)+`\b`).ReplaceAllString(line, "")
}

// shapeWordsMax leaves out the later words of a line, which are mostly keys and units.
const shapeWordsMax = 12

// Shape is equal for two lines from one place in a program.
func Shape(line string) string { return firstWords(messageOf(line), shapeWordsMax) }

// firstWords returns so many words of a line that have no digit.
func firstWords(line string, count int) string {
	var words []string
	for word := range strings.FieldsFuncSeq(line, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }) {
		if !strings.ContainsFunc(word, unicode.IsDigit) {
			words = append(words, word)
		}
		if len(words) == count {
			break
		}
	}
	return strings.Join(words, " ")
}

var leadingTime = regexp.MustCompile(`^(\[|(time|ts)="?)?(\d{4}[-/]\d\d[-/]\d\d[T ])?\d\d:\d\d:\d\d([.,]\d+)?(Z|[+-]\d\d:?\d\d)?[\]"]?\s+`)

// Quote returns a line of a log as plain text, without the time at its start.
func Quote(line string) string {
	line = leadingTime.ReplaceAllString(strings.TrimSpace(mask.Plain(line)), "")
	return humanize.Printable(humanize.Shorten(strings.ToValidUTF8(line, "\uFFFD"), fault.QuotedMax))
}

// A harmless panic at each start must not hide another one, so the reports of bugs in a log have kinds. A kind is the first words of a
// report, without the times, numbers and addresses that differ between two runs. If the report has a stack, the kind has the
// function too.
const (
	kindWordsMax = 8
	KindsMax     = 8 // of one log, because a message can contain a word that changes
)

var (
	plainWord = regexp.MustCompile(`\b[A-Za-z]+\b`)
	// rustPlace matches what precedes the message of a panic in Rust. A long path must not use up the words of its kind.
	rustPlace = regexp.MustCompile(`^panicked at \S+:\d+:`)
)

// KindOf returns the kind of a report of a bug.
func KindOf(message string) string {
	place := rustPlace.FindString(message)
	words := append(plainWord.FindAllString(place, -1), plainWord.FindAllString(message[len(place):], kindWordsMax)...)
	return strings.Join(words, " ")
}

var digits = regexp.MustCompile(`\d+`)

// WithoutDigits is equal for two lines that differ only in their numbers.
func WithoutDigits(line string) string { return digits.ReplaceAllString(line, "") }
