// Package document is a result as one list of blocks, which three writers print: for the console, as Markdown, and as HTML.
//
//	blocks := []document.Block{document.Section("What is broken"), document.Say("hint", "Use ReadIndex.")}
//	fmt.Print(document.Console(blocks...))
//
// Both pages show the same blocks. The console leaves out those within OnPages, and only it has those within OnConsole.
//
// Each string is text, because it may come from the tested system: a writer escapes what its reader would execute. No writer shortens a
// text or divides a word, but Markdown leaves out its longest blocks if GitHub would refuse the page. A block without content prints
// nothing, so the code that makes a list needs few conditions.
package document

import (
	"html/template"
	"slices"
	"strings"

	"raftlab/chaos/internal/judge/verdict"
)

// Document is a page.
type Document struct {
	Verdict verdict.Verdict
	Title   string
	Lead    string
	Blocks  []Block
}

// Block is a value of one of the types below.
type Block interface{ isEmpty() bool }

// OnPages has blocks for which the console has no room.
type OnPages []Block

// OnConsole has blocks that sum up what the pages have in full, or that say where the pages are.
type OnConsole []Block

// Level says what a heading begins.
type Level int

const (
	OfSection Level = iota
	OfFinding
	OfPart // of a section
)

// Heading begins a section, a finding, or a part of a section. The pages leave it out if nothing follows it.
type Heading struct {
	Level  Level
	Text   string
	Anchor string // by default it is made from the text
	Grave  bool   // the finding is confirmed
}

// Paragraph is running text. On the console, each of its texts begins a line.
type Paragraph struct {
	Label string // on the console, it has up to seven characters
	Texts []string
	See   Link
}

// Statement is a short sentence that answers its heading. The console does not indent it.
type Statement string

// Link names a file or a directory. A browser opens URL in its place, unless that is empty.
type Link struct{ Path, URL string }

// List has items of one kind. The console repeats the label before each, and the pages have bullets.
type List struct {
	Label string
	Items []string
}

// Lines keep their spaces and their ends, as those of a story or a log do. The console continues a long one below its text.
type Lines struct {
	Label string
	Lines []string
}

// Code has lines that a user copies, which no writer breaks.
type Code []string

// Command is a command or a path, which no writer breaks.
type Command struct {
	Label   string
	Text    string
	Comment string
	URL     string // for a browser, if the text is a path
}

// Table has a row of cells for each thing, whose first cell names it.
type Table struct {
	Head   []string
	Rows   [][]Cell
	Legend string
	Grid   bool // its cells are short signs; otherwise its last column has sentences
}

// Cell is a cell of a table.
type Cell struct {
	Text   string
	Class  string // in the style sheet
	Anchor string // of the heading to which it links
}

// Picture is a drawing for a browser. The other writers print its Text in its place.
type Picture struct {
	// Draw returns markup in which it has escaped all texts.
	Draw func() (template.HTML, error)
	Text []string
}

// Section returns the heading of one.
func Section(text string) Heading { return Heading{Level: OfSection, Text: text} }

// Part returns the heading of one.
func Part(text string) Heading { return Heading{Level: OfPart, Text: text} }

// Say returns a paragraph with those texts that are not empty.
func Say(label string, texts ...string) Paragraph {
	isEmpty := func(text string) bool { return text == "" }
	return Paragraph{Label: label, Texts: slices.DeleteFunc(slices.Clone(texts), isEmpty)}
}

// Seeing returns the paragraph with a link at its end.
func (p Paragraph) Seeing(link Link) Paragraph {
	p.See = link
	return p
}

// beforeLink stands between a paragraph and its link.
const beforeLink = "; see "

func (p Paragraph) text() string { return strings.Join(p.Texts, " ") }

// Row returns plain cells.
func Row(texts ...string) (cells []Cell) {
	for _, text := range texts {
		cells = append(cells, Cell{Text: text})
	}
	return cells
}

// texts returns the head and the rows.
func (t Table) texts() [][]string {
	rows := [][]string{t.Head}
	for _, cells := range t.Rows {
		var row []string
		for _, c := range cells {
			row = append(row, c.Text)
		}
		rows = append(rows, row)
	}
	return rows
}

func (b OnPages) isEmpty() bool   { return len(b) == 0 }
func (b OnConsole) isEmpty() bool { return len(b) == 0 }
func (h Heading) isEmpty() bool   { return h.Text == "" }
func (p Paragraph) isEmpty() bool { return len(p.Texts) == 0 }
func (s Statement) isEmpty() bool { return s == "" }
func (l List) isEmpty() bool      { return len(l.Items) == 0 }
func (l Lines) isEmpty() bool     { return len(l.Lines) == 0 }
func (c Code) isEmpty() bool      { return len(c) == 0 }
func (c Command) isEmpty() bool   { return c.Text == "" }
func (t Table) isEmpty() bool     { return len(t.Rows) == 0 }
func (p Picture) isEmpty() bool   { return p.Draw == nil }

// within returns the blocks that a writer prints, which has those within the type `Own`.
func within[Own OnPages | OnConsole](blocks []Block) (shown []Block) {
	for _, block := range blocks {
		switch b := block.(type) {
		case Own:
			shown = append(shown, within[Own](b)...)
		case OnPages, OnConsole:
		default:
			if !b.isEmpty() {
				shown = append(shown, b)
			}
		}
	}
	return shown
}

// forPages returns the blocks of both pages. A finding can consist of its heading alone.
func forPages(blocks []Block) (shown []Block) {
	for _, block := range slices.Backward(within[OnPages](blocks)) {
		heading, isHeading := block.(Heading)
		if !isHeading || heading.Level == OfFinding || len(shown) > 0 && heading.covers(shown[len(shown)-1]) {
			shown = append(shown, block)
		}
	}
	slices.Reverse(shown)
	return shown
}

// covers reports whether the block that follows a heading belongs to it.
func (h Heading) covers(next Block) bool {
	other, isHeading := next.(Heading)
	return !isHeading || h.Level == OfSection && other.Level == OfPart
}
