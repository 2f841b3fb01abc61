package document

import (
	"fmt"
	"strings"
	"text/tabwriter"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/sets"
)

// Indent is the room for a label on the console.
const Indent = "        "

const textWidth = humanize.LineMax - len(Indent)

// Console returns the blocks as text for a terminal.
func Console(blocks ...Block) string {
	var b strings.Builder
	for _, line := range ConsoleLines(blocks...) {
		b.WriteString(line + "\n")
	}
	return b.String()
}

// ConsoleLines is Console without the line breaks.
func ConsoleLines(blocks ...Block) (lines []string) {
	var previous Block
	for _, block := range within[OnConsole](blocks) {
		if standsApart(previous, block) {
			lines = append(lines, "")
		}
		lines = append(lines, onConsole(block)...)
		previous = block
	}
	return lines
}

// standsApart reports whether an empty line precedes a block.
func standsApart(previous, block Block) bool {
	_, followsHeading := previous.(Heading)
	_, followsTable := previous.(Table)

	switch block.(type) {
	case Heading:
		return !followsHeading
	case Table:
		return followsTable
	}
	return false
}

func onConsole(block Block) (lines []string) {
	switch b := block.(type) {
	case Heading:
		if b.Level == OfSection {
			return []string{"== " + humanize.Printable(b.Text)}
		}
		return []string{humanize.Printable(b.Text)}
	case Paragraph:
		return labelled(b.Label, b.wrapped())
	case Statement:
		return wrapped(string(b), humanize.LineMax)
	case List:
		for _, item := range b.Items {
			lines = append(lines, labelled(b.Label, wrapped(item, textWidth))...)
		}
	case Lines:
		return labelled(b.Label, continued(b.Lines))
	case Code:
		for _, line := range b {
			lines = append(lines, Indent+"  "+humanize.Printable(line))
		}
	case Command:
		return labelled(b.Label, []string{b.withComment()})
	case Table:
		return b.aligned()
	case Picture:
		return labelled("", b.Text)
	}
	return lines
}

func labelled(label string, texts []string) (lines []string) {
	for _, text := range texts {
		lines = append(lines, humanize.Printable(fmt.Sprintf("%-*s %s", len(Indent)-1, label, text)))
		label = ""
	}
	return lines
}

func wrapped(text string, width int) []string { return humanize.Wrap(humanize.Printable(text), width) }

// wrapped keeps the path of a link in one line, even if it has spaces.
func (p Paragraph) wrapped() (lines []string) {
	for i, text := range p.Texts {
		if i == len(p.Texts)-1 && p.See.Path != "" {
			text += beforeLink
		}
		lines = append(lines, wrapped(text, textWidth)...)
	}

	last := len(lines) - 1
	switch {
	case p.See.Path == "":
	case len(lines[last])+len(p.See.Path) < textWidth:
		lines[last] += " " + p.See.Path
	default:
		lines = append(lines, p.See.Path)
	}
	return lines
}

// continued indents the rest of a long line beyond the time at its start.
func continued(texts []string) (lines []string) {
	const belowText = "           "

	for _, text := range texts {
		line, rest := humanize.CutLine(humanize.Printable(text), textWidth)
		lines = append(lines, line)
		for rest != "" {
			line, rest = humanize.CutLine(belowText+rest, textWidth)
			lines = append(lines, line)
		}
	}
	return lines
}

func (c Command) withComment() string {
	if c.Comment == "" {
		return c.Text
	}
	return c.Text + "    # " + c.Comment
}

func (t Table) aligned() []string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for _, row := range t.texts() {
		fmt.Fprintln(w, strings.Join(sets.Map(row, humanize.Printable), "\t"))
	}
	w.Flush()

	lines := strings.Split(strings.TrimSuffix(b.String(), "\n"), "\n")
	if t.Legend != "" {
		lines = append(lines, "")
		lines = append(lines, wrapped(t.Legend, humanize.LineMax)...)
	}
	return lines
}
