package sequence

import (
	_ "embed"
	"fmt"
	"html/template"
	"slices"
	"strings"
	"unicode/utf8"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record/traffic"
)

// This file gives the rows of a cluster their places. The arrows are at the left and their words at the right, so that a row is one line.

const (
	rowHeight  = 21
	lanesWidth = 330 // unless there are many nodes
	wordsWidth = 770
	wordsMax   = 110 // characters that fit into wordsWidth
	stateWidth = 84  // behind the last lifeline
	answerMax  = 30
	boxesMax   = 3 // on one arrow
	termColors = 6 // the classes t0 to t5, as in the timeline of the report
)

var (
	//go:embed cluster.html
	clusterHTML      string
	clusterFunctions = template.FuncMap{"color": colorOf, "indexes": indexesOf}
	clusterTemplate  = template.Must(template.New("cluster").Funcs(clusterFunctions).Parse(clusterHTML))
)

// clusterDiagram is what the template draws.
type clusterDiagram struct {
	*Cluster
	Width, Height, WordsX int
	Lifelines             []lifeline
	Placed                []placedRow
}

type placedRow struct {
	Row
	Y            int
	Time, Title  string
	Arrow, Reply string // paths
	Dots         []int
	Bars         []bar
	Boxes        []box
}

// bar is the part of a lifeline in one row.
type bar struct {
	X, Width int
	Class    string
	Label    string
}

// box stands for entries of one term.
type box struct {
	X    int
	Term uint64
}

func colorOf(term uint64) string { return fmt.Sprintf("t%d", term%termColors) }

func indexesOf(s traffic.Span) string {
	if s.Count == 1 {
		return fmt.Sprint(s.First)
	}
	return fmt.Sprintf("%d–%d", s.First, s.First+s.Count-1)
}

// HTML returns the logs as tables, and the messages as SVG. It is empty for nil.
func (c *Cluster) HTML() (template.HTML, error) {
	if c == nil || len(c.Nodes) == 0 {
		return "", nil
	}

	lane := max(laneMin, lanesWidth/len(c.Nodes))
	d := clusterDiagram{Cluster: c, WordsX: timesWidth + lane*len(c.Nodes) + stateWidth - lane/2, Height: headHeight + rowHeight*len(c.Rows)}
	d.Width = d.WordsX + wordsWidth
	d.Lifelines = placeLifelines(c.Nodes, lane)

	for i, r := range c.Rows {
		p := placedRow{Row: r, Y: headHeight + rowHeight*i}
		if r.Kind != omission {
			p.Bars = d.bars(r)
		}
		if r.Kind != omission && r.Kind != heading && r.Kind != closing {
			p.Time = fmt.Sprintf("%.3f s", r.At.Seconds())
		}
		d.connect(&p)
		p.fitWords()
		d.Placed = append(d.Placed, p)
	}

	var b strings.Builder
	err := clusterTemplate.Execute(&b, d)
	return template.HTML(b.String()), err
}

// bars are broad for a leader. At the end of a phase, they have the commit index.
func (d clusterDiagram) bars(r Row) (bars []bar) {
	for i, s := range r.States[:min(len(r.States), len(d.Lifelines))] {
		b := bar{X: d.Lifelines[i].X, Width: 3, Class: colorOf(s.Term)}
		switch s.Role {
		case "":
			continue
		case "leader":
			b.Width = 10
		case "candidate":
			b.Class += " asks"
		}

		if r.Kind == closing && s.Commit > 0 {
			b.Label = fmt.Sprintf("commit %d", s.Commit)
		}
		if r.Kind == heading && s.Term > 0 {
			b.Label = fmt.Sprintf("term %d", s.Term)
		}
		bars = append(bars, b)
	}
	return bars
}

func (d clusterDiagram) xOf(node string) (x int, known bool) {
	i := slices.Index(d.Nodes, node)
	return d.Lifelines[max(0, i)].X, i >= 0
}

// connect adds the arrows of a message, or the dots of a note. An undelivered message ends in a cross before its receiver.
func (d clusterDiagram) connect(p *placedRow) {
	const y = 9
	from, isMessage := d.xOf(p.From)
	side := 1
	for _, node := range p.To {
		to, known := d.xOf(node)
		side = 1
		if to < from {
			side = -1
		}

		switch {
		case !known:
		case !isMessage:
			p.Dots = append(p.Dots, to)
		case p.Kind == undelivered:
			p.Arrow += lostArrow(from, to-side*18, y)
		default:
			p.Arrow += arrow(from, to-side*5, y)
		}
		if p.Answer != "" {
			p.Reply += arrow(to, from+side*5, y+8)
		}
	}

	const step = 19
	spans := p.Entries[:min(len(p.Entries), boxesMax)]
	left := min(from+side*24, from+side*(24+step*(len(spans)-1)))
	for i, s := range spans {
		p.Boxes = append(p.Boxes, box{X: left + step*i, Term: s.Term})
	}
}

// fitWords shortens the details first. The title has them all.
func (p *placedRow) fitWords() {
	var indexes []string
	for _, s := range p.Entries {
		if s.First > 0 {
			indexes = append(indexes, indexesOf(s))
		}
	}
	if len(indexes) > 0 {
		p.Text += " [" + fitList(strings.Join(indexes, ", "), labelMax/2) + "]"
	}
	if p.Answer != "" {
		p.Answer = "↩ " + p.Answer
	}
	if p.From != "" {
		p.Title = p.From + " → " + humanize.List(p.To) + ": "
	}
	p.Title = humanize.Printable(p.Title + strings.Join([]string{p.Text, p.Fate, p.Detail, p.Answer}, " "))

	p.Answer = fitList(p.Answer, answerMax)
	p.Text = fit(p.Text, max(labelMax, wordsMax-utf8.RuneCountInString(p.Fate+p.Answer)))
	p.Detail = fitList(p.Detail, wordsMax-utf8.RuneCountInString(p.Text+p.Fate+p.Answer))
}

// fitList drops whole words, because the beginning of a number is another number.
func fitList(text string, most int) string {
	kept := ""
	for word := range strings.FieldsSeq(humanize.Printable(text)) {
		if utf8.RuneCountInString(kept+word) > most {
			return kept + "⋯"
		}
		kept += word + " "
	}
	return strings.TrimSpace(kept)
}
