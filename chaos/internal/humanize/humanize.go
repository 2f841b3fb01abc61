// Package humanize formats numbers, durations, lists and errors for people.
package humanize

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"raftlab/internal/text/mask"
)

// Thousands formats 12345 as 12,345.
func Thousands[N ~int | ~int64 | ~uint64](n N) string {
	digits := fmt.Sprint(n)
	var b strings.Builder
	for i, d := range digits {
		if i > 0 && (len(digits)-i)%3 == 0 && digits[i-1] != '-' {
			b.WriteByte(',')
		}
		b.WriteRune(d)
	}
	return b.String()
}

// Count formats a number with its noun: 1 fault, 2 faults, 2,000 faults.
func Count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	if stem, y := strings.CutSuffix(noun, "y"); y && !strings.ContainsAny(stem[len(stem)-1:], "aeiou") {
		return Thousands(n) + " " + stem + "ies"
	}
	return Thousands(n) + " " + noun + "s"
}

// Duration rounds a duration for output, for example 123.456ms to 123.5ms.
func Duration(d time.Duration) time.Duration {
	switch {
	case d >= 10*time.Second:
		return d.Round(100 * time.Millisecond)
	case d >= time.Second:
		return d.Round(10 * time.Millisecond)
	case d >= time.Millisecond:
		return d.Round(100 * time.Microsecond)
	}
	return d.Round(time.Microsecond)
}

func List[T ~string](list []T) string { return strings.Join(Strings(list), ", ") }

// Fault returns a text that begins with a type of fault, but says kill for the type crash. To the reader, a crash is what a node does
// by itself. Schedules and flags take both words.
func Fault(text string) string {
	kind, _, _ := strings.Cut(text, " ")
	if kind != "crash" {
		return text
	}
	return "kill" + text[len(kind):]
}

// Faults is like List, for texts that Fault takes.
func Faults[T ~string](list []T) string {
	var words []string
	for _, text := range list {
		words = append(words, Fault(string(text)))
	}
	return List(words)
}

// SplitList splits a list at its commas. A part whose first word matches `continues` stays with the part before it, so that
// `partition,pause n1,n2` has two items.
func SplitList(list string, continues *regexp.Regexp) (items []string) {
	for part := range strings.SplitSeq(list, ",") {
		words := strings.Fields(part)
		if len(items) > 0 && len(words) > 0 && continues.MatchString(words[0]) {
			items[len(items)-1] += "," + part
			continue
		}
		items = append(items, strings.TrimSpace(part))
	}
	return items
}

// Shorten cuts a text after `most` characters, and marks the cut.
func Shorten(text string, most int) string {
	runes := []rune(text)
	if len(runes) <= most {
		return text
	}
	return string(runes[:most]) + "…"
}

// ShortenWords is like Shorten, but returns one line, and ends after a whole word unless that loses half of it.
func ShortenWords(text string, most int) string {
	text = strings.Join(strings.Fields(text), " ")
	short := Shorten(text, most)
	lastSpace := strings.LastIndex(short, " ")
	if short == text || lastSpace < len(short)/2 {
		return short
	}
	return short[:lastSpace] + " …"
}

func Strings[T ~string](list []T) []string {
	all := make([]string, len(list))
	for i, w := range list {
		all[i] = string(w)
	}
	return all
}

// Error returns the text of an error on one line, or an empty string for nil.
func Error(err error) string {
	if err == nil {
		return ""
	}
	return strings.ReplaceAll(mask.Text(err.Error()), "\n", "; ")
}

// LineMax is the width to which command output is wrapped.
const LineMax = 100

// Table returns rows as text with aligned columns. If a row is wider than LineMax, its longest cells continue on the next line.
func Table(rows [][]string) string {
	widths := columnWidths(rows)

	var b strings.Builder
	for _, row := range rows {
		cells := make([][]string, len(row))
		height := 0
		for i, text := range row {
			cells[i] = Wrap(text, widths[i])
			height = max(height, len(cells[i]))
		}
		for at := range height {
			var line strings.Builder
			for i, cell := range cells {
				text := ""
				if at < len(cell) {
					text = cell[at]
				}
				fmt.Fprintf(&line, "%-*s  ", widths[i], text) // fmt pads by characters, not by bytes
			}
			fmt.Fprintln(&b, strings.TrimRight(line.String(), " "))
		}
	}
	return b.String()
}

// columnWidths narrows the widest columns until a row fits. Only the last one may become narrower than a word, which then moves no other.
func columnWidths(rows [][]string) []int {
	const narrowest = 8

	widths := make([]int, len(rows[0]))
	least := slices.Repeat([]int{narrowest}, len(widths))
	for _, row := range rows {
		for i, text := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(text))
			for word := range strings.FieldsSeq(text) {
				if i < len(widths)-1 {
					least[i] = max(least[i], utf8.RuneCountInString(word))
				}
			}
		}
	}

	for {
		widest, sum := -1, 2*(len(widths)-1)
		for i, width := range widths {
			sum += width
			if width > least[i] && (widest < 0 || width > widths[widest]) {
				widest = i
			}
		}
		if sum <= LineMax || widest < 0 {
			return widths
		}
		widths[widest]--
	}
}

// Wrap divides a text into lines of at most width characters. A longer word stays whole, because it may be a path that a user copies.
func Wrap(text string, width int) (lines []string) {
	rest := strings.Join(strings.Fields(text), " ")
	for {
		var line string
		line, rest = CutLine(rest, width)
		lines = append(lines, line)
		if rest == "" {
			return lines
		}
	}
}

// CutLine returns the first line of Wrap and the rest of the text, but keeps the spaces within each.
func CutLine(text string, width int) (line, rest string) {
	end, column := 0, 0 // end follows the last word that the line has so far
	afterWord := false
	for i, r := range text + " " {
		if r == ' ' && afterWord {
			if column > width && end > 0 {
				break
			}
			end = i
		}
		afterWord = r != ' '
		column++
	}
	return text[:end], strings.TrimLeft(text[end:], " ")
}

// OneLine returns the first paragraph of an error as one printable line.
func OneLine(err error) string {
	text, _, _ := strings.Cut(strings.TrimSpace(mask.Text(err.Error())), "\n\n")
	return Printable(strings.Join(strings.Fields(strings.ReplaceAll(text, "\n", "; ")), " "))
}

// System returns the name of a system that a saved run or hunt has stored. Those up to 770ae26e call raftd by the package of its adapter.
func System(name string) string {
	if name == "raftkv" {
		return "raftd"
	}
	return name
}
