package application

import (
	"hash/crc32"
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

// wordsMax limits the work for a line that holds a whole document.
const wordsMax = 200

// PhrasesOf returns the hashes of the phrases in a line.
func PhrasesOf(line string) (phrases []Phrase) {
	var previous uint32
	for word := range Words(line) {
		text := []byte(word + " ")
		phrases = append(phrases, Phrase(crc32.Update(previous, crc32.IEEETable, text)))
		previous = crc32.ChecksumIEEE(text)
		if len(phrases) == wordsMax {
			break
		}
	}
	return phrases
}

// Shorten makes a text fit into a sentence.
func Shorten(text string) string {
	const most = 240
	return humanize.Shorten(strings.Join(strings.Fields(text), " "), most)
}
