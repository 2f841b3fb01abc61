package application

import (
	"iter"
	"strings"
	"unicode"

	"raftlab/chaos/internal/humanize"
)

// Words returns the words that a line has in common with its repetitions. Words with digits, and those that may be hexadecimal, are
// times, addresses and ids.
func Words(line string) iter.Seq[string] {
	separates := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }

	return func(yield func(string) bool) {
		for word := range strings.FieldsFuncSeq(line, separates) {
			mayBeHex := len(word) >= 4 && strings.Trim(word, "abcdef") == ""
			varies := mayBeHex || strings.ContainsAny(word, "0123456789")
			if !varies && !yield(word) {
				return
			}
		}
	}
}

// Shorten makes a text fit into a sentence.
func Shorten(text string) string {
	const most = 240
	return humanize.Shorten(strings.Join(strings.Fields(text), " "), most)
}
