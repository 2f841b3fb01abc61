package console

import (
	"fmt"
	"io"
	"regexp"
	"strings"

	"raftlab/chaos/internal/humanize"
)

// Indent aligns text with the text after a label, such as "report  ".
const Indent = "        "

// lineToAdd matches the advice to add a line to the compose file, and the separator from the next sentence.
var lineToAdd = regexp.MustCompile(`(add this (?:to x-raftlab|under (?:http|grpc)):) ((?: *(?:'[^']*'|[^;· ]))+)[;· ]*`)

// Paragraph returns the text as indented lines. A line to add stays whole and by itself, so that the user can paste it.
func Paragraph(text string) string {
	at := lineToAdd.FindStringSubmatchIndex(text)
	if at == nil {
		return wrapIndented(text)
	}

	before, line, after := text[:at[3]], text[at[4]:at[5]], text[at[1]:]
	lines := wrapIndented(before) + Indent + line + "\n"
	if after != "" {
		lines += Paragraph(after)
	}
	return lines
}

func wrapIndented(text string) string {
	return Indent + strings.Join(humanize.Wrap(text, humanize.LineMax-len(Indent)), "\n"+Indent) + "\n"
}

// PrintLabelled prints a paragraph with a label, such as "plan", in its indentation.
func PrintLabelled(out io.Writer, label, text string) {
	fmt.Fprintf(out, "%-*s%s", len(Indent), label, Paragraph(text)[len(Indent):])
}

// PrintRemarks wraps the lines of Result.Remarks.
func PrintRemarks(out io.Writer, lines []string) {
	for _, line := range lines {
		fmt.Fprint(out, Paragraph(line)[len(Indent):])
	}
}

// Hanging returns the label, and the text wrapped to the right of it.
func Hanging(label, text string, width int) string {
	const narrowest = 30
	return label + strings.Join(humanize.Wrap(text, max(narrowest, width-len(label))), "\n"+strings.Repeat(" ", len(label)))
}

var (
	// prose matches lines that are not indented and follow each other.
	prose = regexp.MustCompile(`(?m)^\S.*(\n\S.*)*`)
	// tableRow matches an indented line with columns, and captures its last column. Other indented lines are commands, which stay whole.
	tableRow = regexp.MustCompile(`(?m)^( +\S.*  )([^ #\n].*)`)
)

// Rewrap wraps the sentences and the tables of a help text.
func Rewrap(text string) string {
	text = prose.ReplaceAllStringFunc(text, func(lines string) string {
		return Hanging("", strings.Join(strings.Fields(lines), " "), humanize.LineMax)
	})
	return tableRow.ReplaceAllStringFunc(text, func(row string) string {
		columns := tableRow.FindStringSubmatch(row)
		return Hanging(columns[1], columns[2], humanize.LineMax)
	})
}

// These match the Markdown that the manual uses.
var (
	codeFence = regexp.MustCompile("(?m)^ *```.*\n")
	codeLine  = regexp.MustCompile(`(?m)^.`)
	// inlineMarkup captures the text of a link or of italics. It also matches the marks of bold text, and comments.
	inlineMarkup = regexp.MustCompile(`!?\[([^\]]+)\]\([^)]+\)|\*\*|\B\*([a-z][a-z ]+)\*\B|<!--.*-->\n\n`)
	// textBlock matches a heading, a table, a paragraph or a list item.
	textBlock = regexp.MustCompile(`(?m)^\S.*(\n[^-\d\n].*)*`)
)

// PlainText renders a page of the manual for a terminal.
func PlainText(markdown string) string {
	var text strings.Builder
	for i, part := range codeFence.Split(markdown, -1) {
		isCode := i%2 == 1
		if isCode {
			text.WriteString(codeLine.ReplaceAllString(part, "    $0"))
		} else {
			text.WriteString(textBlock.ReplaceAllStringFunc(inlineMarkup.ReplaceAllString(part, "$1$2"), plainBlock))
		}
	}
	return text.String()
}

func plainBlock(block string) string {
	switch {
	case strings.HasPrefix(block, "#"):
		return strings.ToUpper(strings.TrimLeft(block, "# "))
	case strings.HasPrefix(block, "- "):
		return Hanging("- ", block[len("- "):], humanize.LineMax)
	case !strings.HasPrefix(block, "| "):
		return Hanging("", block, humanize.LineMax)
	}

	lines := strings.Split(strings.NewReplacer("`", "", `\*`, "*", `\<`, "<").Replace(block), "\n")
	lines[1] = strings.ToUpper(lines[0]) // the header replaces the rule below it
	var rows [][]string
	for _, line := range lines[1:] {
		rows = append(rows, strings.Split(strings.Trim(line, "|"), " | "))
	}
	return strings.TrimSuffix(humanize.Table(rows), "\n")
}
