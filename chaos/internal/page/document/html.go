package document

import (
	"cmp"
	"errors"
	"fmt"
	"html/template"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/sets"
)

// policy allows only the style of the page.
var policy = "default-src 'none'; style-src 'sha256-" + Digest(styleSheet) + "'; img-src data:; base-uri 'none'; form-action 'none'"

const head = `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="%s">
<title>%s · %s</title>
<link rel="icon" href="data:,">
`

// HTML returns a page that has no script, and loads nothing. Its footer links to the files `beside` it.
func (d Document) HTML(beside ...string) ([]byte, error) {
	var w htmlWriter
	w.printf(head, policy, string(d.Verdict), d.Title)
	w.WriteString("<style>" + styleSheet + "</style>\n</head>\n<body class=\"hunt\">\n")
	w.printf(`<header class="%s"><h1><span class="badge">%s %s</span> %s</h1>`+"\n", Lower(d.Verdict), Mark(d.Verdict), string(d.Verdict), d.Title)
	w.printf(`<p class="lead">%s</p></header>`+"\n", d.Lead)

	blocks := forPages(d.Blocks)
	w.navigation(blocks)
	w.blocks(blocks)

	w.printf("<footer>Also available as")
	for _, name := range beside {
		w.printf(" ")
		w.link(name, name)
	}
	w.printf("</footer>\n</body>\n</html>\n")
	return []byte(w.String()), w.err
}

// Fragment returns blocks as a part of another page with the same style.
func Fragment(blocks ...Block) (template.HTML, error) {
	var w htmlWriter
	w.blocks(forPages(blocks))
	return template.HTML(w.String()), w.err
}

type htmlWriter struct {
	strings.Builder
	err error

	inSection bool
	group     group // which is open
}

// group is an element that holds consecutive blocks.
type group struct{ start, end string }

var (
	ofFacts = group{`<dl class="facts">`, "</dl>"}
	ofItems = group{"<ul>", "</ul>"}
)

// printf writes markup, and escapes the texts within it.
func (w *htmlWriter) printf(markup string, texts ...any) {
	for i, text := range texts {
		texts[i] = escaped(fmt.Sprint(text))
	}
	fmt.Fprintf(w, markup, texts...)
}

func escaped(text string) string { return template.HTMLEscapeString(humanize.Printable(text)) }

// link writes only the text if there is no URL.
func (w *htmlWriter) link(url, text string) {
	if url == "" {
		w.printf("%s", text)
	} else {
		w.printf(`<a href="%s">%s</a>`, url, text)
	}
}

func (w *htmlWriter) enter(g group) {
	if g != w.group {
		w.WriteString(w.group.end + g.start)
		w.group = g
	}
}

func (h Heading) anchor() string {
	return cmp.Or(h.Anchor, strings.ReplaceAll(strings.ToLower(h.Text), " ", "-"))
}

// navigation lists the findings apart, because their titles are long.
func (w *htmlWriter) navigation(blocks []Block) {
	var findings []Heading
	w.printf(`<nav aria-label="Parts of the page">`)
	for _, block := range blocks {
		h, isHeading := block.(Heading)
		if isHeading && h.Level == OfFinding {
			findings = append(findings, h)
		} else if isHeading {
			w.link("#"+h.anchor(), h.Text)
		}
	}
	w.printf("</nav>\n")

	if len(findings) < 2 {
		return
	}
	w.enter(ofItems)
	for _, h := range findings {
		w.printf(`<li><a href="#%s">%s</a></li>`+"\n", h.anchor(), h.Text)
	}
	w.enter(group{})
}

func (w *htmlWriter) blocks(blocks []Block) {
	for _, block := range blocks {
		w.enter(w.groupOf(block))
		w.block(block)
		w.printf("\n")
	}
	w.enter(group{})
	w.endSection()
}

// groupOf lets a paragraph without a label continue the one before it, as on the console.
func (w *htmlWriter) groupOf(block Block) group {
	switch b := block.(type) {
	case Paragraph:
		if b.Label != "" || w.group == ofFacts {
			return ofFacts
		}
	case Lines, Code, Command:
		return ofFacts
	case List:
		return ofItems
	}
	return group{}
}

func (w *htmlWriter) block(block Block) {
	switch b := block.(type) {
	case Heading:
		w.heading(b)
	case Paragraph:
		w.paragraph(b)
	case Statement:
		w.printf("<p>%s</p>", b)
	case List:
		for _, item := range b.Items {
			w.printf("<li>%s</li>\n", item)
		}
	case Lines:
		w.lines(b.Label, b.Lines)
	case Code:
		w.lines("", b)
	case Command:
		w.command(b)
	case Table:
		w.table(b)
	case Picture:
		drawing, err := b.Draw()
		w.WriteString(string(drawing))
		w.err = errors.Join(w.err, err)
	}
}

func (w *htmlWriter) heading(h Heading) {
	w.endSection()
	w.inSection = true

	switch {
	case h.Level == OfPart:
		w.printf(`<section id="%s" class="part"><h3>%s</h3>`, h.anchor(), h.Text)
	case h.Level == OfSection:
		w.printf(`<section id="%s"><h2>%s</h2>`, h.anchor(), h.Text)
	case h.Grave:
		w.printf(`<section id="%s" class="finding confirmed"><h2>%s</h2>`, h.anchor(), h.Text)
	default:
		w.printf(`<section id="%s" class="finding"><h2>%s</h2>`, h.anchor(), h.Text)
	}
}

func (w *htmlWriter) endSection() {
	if w.inSection {
		w.printf("</section>\n")
	}
}

func (w *htmlWriter) paragraph(p Paragraph) {
	end := "</p>"
	if w.group == ofFacts {
		w.printf("<div><dt>%s</dt><dd>%s", p.Label, p.text())
		end = "</dd></div>"
	} else {
		w.printf("<p>%s", p.text())
	}

	if p.See.Path != "" {
		w.printf(beforeLink)
		w.link(p.See.URL, p.See.Path)
	}
	w.WriteString(end)
}

func (w *htmlWriter) lines(label string, lines []string) {
	w.printf(`<div><dt>%s</dt><dd class="lines"><pre tabindex="0">`, label)
	w.WriteString(strings.Join(sets.Map(lines, escaped), "\n"))
	w.printf("</pre></dd></div>")
}

func (w *htmlWriter) command(c Command) {
	w.printf("<div><dt>%s</dt><dd><code>", c.Label)
	w.link(c.URL, c.Text)
	w.printf("</code>")
	if c.Comment != "" {
		w.printf(`<p class="why">%s</p>`, c.Comment)
	}
	w.printf("</dd></div>")
}

// headEvery keeps the head of a grid on the screen. A sticky head cannot do that in a table that scrolls sideways.
const headEvery = 25

func (w *htmlWriter) table(t Table) {
	class := "wide rows listing"
	if t.Grid {
		class = "tried"
	}
	w.printf(`<div class="scroll" tabindex="0"><table class="%s"><thead><tr>`, class)
	for _, name := range t.Head {
		w.printf(`<th scope="col">%s</th>`, name)
	}
	w.printf("</tr></thead><tbody>\n")

	for i, row := range t.Rows {
		if t.Grid && i > 0 && i%headEvery == 0 {
			w.row(`<tr class="names" aria-hidden="true">`, Row(t.Head...))
		}
		w.row("<tr>", row)
	}

	w.printf("</tbody></table></div>")
	if t.Legend != "" {
		w.printf(`<p class="note">%s</p>`, t.Legend)
	}
}

func (w *htmlWriter) row(start string, cells []Cell) {
	w.WriteString(start)
	w.printf(`<th scope="row">%s</th>`, cells[0].Text)
	for _, c := range cells[1:] {
		if c.Anchor == "" {
			w.printf(`<td class="%s">%s</td>`, c.Class, c.Text)
		} else {
			w.printf(`<td class="%s"><a href="#%s">%s</a></td>`, c.Class, c.Anchor, c.Text)
		}
	}
	w.printf("</tr>\n")
}
