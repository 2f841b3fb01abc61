package humanize

import (
	"strconv"
	"strings"
	"unicode"
)

// Printable returns the text on one line, without characters that a terminal would execute. They are written as in Go, such as \n or \x1b.
func Printable(text string) string {
	var b strings.Builder
	for _, r := range text {
		if executed(r) {
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// executed reports whether a terminal would act on the character, and not show it.
func executed(r rune) bool {
	return unicode.IsControl(r) || r >= 0x80 && unicode.In(r, unicode.Zl, unicode.Zp, unicode.Bidi_Control)
}

var markup = strings.NewReplacer("<", "&lt;", ">", "&gt;", "&", "&amp;", `\`, `\\`, "`", "\\`", "*", `\*`, "_", `\_`, "[", `\[`, "]", `\]`, "|", `\|`, "~", `\~`)

// Markdown returns one line of Markdown that shows the text as it is, so that a value of the tested system becomes no tag, link or image.
func Markdown(text string) string { return markup.Replace(Printable(text)) }

// Quoted returns the word, with quotes if a shell needs them.
func Quoted(word string) string {
	const safe = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./:=,+@%"
	if word != "" && strings.Trim(word, safe) == "" {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
