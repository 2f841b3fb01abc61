package document

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/sets"
)

// Markdown returns the page as Markdown.
func (d Document) Markdown() string {
	parts := []string{"# " + inline(fmt.Sprintf("%s: %s", d.Verdict, d.Title)), prose(d.Lead)}

	blocks := forPages(d.Blocks)
	for len(blocks) > 0 {
		commands, rest := leadingCommands(blocks)
		if len(commands) > 0 {
			parts = append(parts, fenced(commands))
			blocks = rest
			continue
		}

		if text := asMarkdown(blocks[0]); text != "" {
			parts = append(parts, text)
		}
		blocks = blocks[1:]
	}
	return strings.Join(fitted(parts), betweenParts) + "\n"
}

const (
	// markdownBytesMax keeps the page within the 1 MiB that GitHub allows for the summary of a step. GitHub shows nothing of a larger one.
	markdownBytesMax = 1_000_000

	betweenParts = "\n\n"
	leftOut      = "*This section is too long for Markdown. See the HTML page.*"
)

// fitted leaves out the longest parts until the page fits. The tested system decides how long they are, as with the details of an assertion.
func fitted(parts []string) []string {
	size := len(strings.Join(parts, betweenParts))
	for size > markdownBytesMax {
		longest := slices.MaxFunc(parts, func(a, b string) int { return len(a) - len(b) })
		if len(longest) <= len(leftOut) {
			break
		}

		parts[slices.Index(parts, longest)] = leftOut
		size -= len(longest) - len(leftOut)
	}
	return parts
}

// leadingCommands returns the lines of one block of code, in which each command stands alone below its label.
func leadingCommands(blocks []Block) (lines []string, rest []Block) {
	for i, block := range blocks {
		c, isCommand := block.(Command)
		if !isCommand {
			return lines, blocks[i:]
		}
		lines = append(lines, strings.TrimSuffix("# "+c.Label+": "+c.Comment, ": "), c.Text)
	}
	return lines, nil
}

func asMarkdown(block Block) string {
	switch b := block.(type) {
	case Heading:
		if b.Level == OfPart {
			return "### " + inline(b.Text)
		}
		return "## " + inline(b.Text)
	case Paragraph:
		text := b.text()
		if b.See.Path != "" {
			text += beforeLink + b.See.Path
		}
		if b.Label == "" {
			return prose(text)
		}
		return bold(b.Label) + " " + inline(text)
	case Statement:
		return prose(string(b))
	case List:
		return "- " + strings.Join(sets.Map(b.Items, prose), "\n- ")
	case Lines:
		return bold(b.Label) + "\n\n" + fenced(b.Lines)
	case Code:
		return fenced(b)
	case Table:
		return b.markdown()
	case Picture:
		return fenced(b.Text)
	}
	return ""
}

func bold(label string) string { return "**" + humanize.Markdown(label) + ":**" }

// codeSpan matches code in backticks. It has no character of a tag or a link, because the text may come from the tested system.
var codeSpan = regexp.MustCompile("`[^`<>\\[\\]]+`")

// inline is like humanize.Markdown, but code in backticks stays code.
func inline(text string) string {
	var b strings.Builder
	end := 0
	for _, span := range codeSpan.FindAllStringIndex(text, -1) {
		b.WriteString(humanize.Markdown(text[end:span[0]]) + humanize.Printable(text[span[0]:span[1]]))
		end = span[1]
	}
	return b.String() + humanize.Markdown(text[end:])
}

// marker matches what would make a heading, a rule or a list of a line.
var marker = regexp.MustCompile(`^([-+#]|\d+[.)]( |$))`)

// prose is inline for a text that begins a line.
func prose(text string) string {
	line := inline(strings.TrimSpace(text))
	if !marker.MatchString(line) {
		return line
	}

	rest := strings.TrimLeft(line, "0123456789")
	return strings.TrimSuffix(line, rest) + `\` + rest
}

// fenced returns a block of code, whose fence is longer than any row of backticks within it.
func fenced(lines []string) string {
	if len(lines) == 0 {
		return ""
	}

	code := strings.Join(sets.Map(lines, humanize.Printable), "\n")
	fence := "```"
	for strings.Contains(code, fence) {
		fence += "`"
	}
	return fence + "\n" + code + "\n" + fence
}

func (t Table) markdown() string {
	var lines []string
	for i, row := range t.texts() {
		lines = append(lines, "| "+strings.Join(sets.Map(row, humanize.Markdown), " | ")+" |")
		if i == 0 {
			lines = append(lines, strings.Repeat("|---", len(row))+"|")
		}
	}

	if t.Legend != "" {
		lines = append(lines, "", prose(t.Legend))
	}
	return strings.Join(lines, "\n")
}
