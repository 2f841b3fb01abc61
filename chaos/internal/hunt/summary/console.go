package summary

import (
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/page/report"
	"raftlab/chaos/internal/story/diagnosis"
)

// The room of a cluster's finding on the console, in lines. The pages have the rest.
const (
	findingLinesMax = 25 // without the violation, and the rows that continue a line of the story or of a log
	storyRowsMax    = 5  // for one such line
	logLinesMax     = 3
	noteLinesMax    = 3
	causesMax       = 2
	adviceLinesMax  = 7 // of causes and hints together

	textWidth = humanize.LineMax - len(Indent)
)

// consoleLines returns the finding of a cluster. Its log lines get the room that the other parts leave. The violation is always whole.
func (f *Finding) consoleLines() []string {
	heading := []string{humanize.Printable(f.Heading())}
	story := storyLines(f.Diagnosis)
	rest := slices.Concat(causeLines(f.Diagnosis), labelled("note", wrapped(f.note(), noteLinesMax)), f.commandLines())
	room := max(0, findingLinesMax-len(heading)-len(f.Diagnosis.StoryLines())-len(rest))

	mostTelling := f.Diagnosis
	mostTelling.Log = mostTelling.Log[:min(len(mostTelling.Log), logLinesMax, room)]
	log := mostTelling.LogLines()

	reason := f.Reason
	if len(f.Commands) > 0 {
		reason += ". " + f.Commands[len(f.Commands)-1]
	}
	return slices.Concat(heading, violationLines(reason), story, labelled("logs", unshortened(log)), rest)
}

func violationLines(reason string) []string { return labelled("", wrapped(reason, math.MaxInt)) }

// briefLines returns a further finding of a cluster: what it is, its likeliest cause, and its commands.
func (f *Finding) briefLines() []string {
	lines := append([]string{humanize.Printable(f.Heading())}, violationLines(f.Reason)...)
	if causes := f.Diagnosis.Causes; len(causes) > 0 {
		lines = append(lines, labelled("likely", []string{causes[0].String()})...)
	}
	lines = append(lines, labelled("where", unshortened(f.Diagnosis.Places))...)
	return slices.Concat(lines, labelled("note", wrapped(f.note(), noteLinesMax)), f.commandLines())
}

// FirstLines returns what a hunt prints as soon as it has the finding, before shrinking.
func (f *Finding) FirstLines() []string {
	return append(StoryLines(f.Title, f.Diagnosis), f.commandLines()...)
}

// StoryLines returns the title, the story and the causes of a failed run for the console.
func StoryLines(title string, d diagnosis.Diagnosis) []string {
	return slices.Concat(labelled("title", wrapped(title, noteLinesMax)), storyLines(d), causeLines(d))
}

func storyLines(d diagnosis.Diagnosis) []string {
	return labelled("story", unshortened(d.StoryLines()))
}

// unshortened continues a long line below its text, because its end often has the news.
func unshortened(texts []string) (lines []string) {
	const continued = "           "

	for _, line := range texts {
		row, rest := humanize.CutLine(humanize.Printable(line), textWidth)
		for rows := 1; rows < storyRowsMax && rest != ""; rows++ {
			lines = append(lines, row)
			row, rest = humanize.CutLine(continued+rest, textWidth)
		}
		lines = append(lines, strings.TrimRight(row+" "+rest, " "))
	}
	return lines
}

// causeLines has the fix only for the likeliest cause.
func causeLines(d diagnosis.Diagnosis) []string {
	var lines []string
	for i, cause := range d.Causes[:min(len(d.Causes), causesMax)] {
		if i == 0 {
			lines = append(lines, cause.String(), cause.Observation(), cause.Fix)
		} else {
			lines = append(lines, "Or: "+cause.String(), cause.Observation())
		}
	}
	lines = slices.DeleteFunc(lines, func(line string) bool { return line == "" })

	hints := wrapped(strings.Join(d.Hints, " "), adviceLinesMax-len(lines))
	return slices.Concat(labelled("likely", lines), labelled("hint", hints))
}

// note returns what the user must know to weigh the finding.
func (f *Finding) note() string {
	sentences := f.advice()
	if !f.Confirmed() {
		sentences = append(sentences, "It "+f.Repetitions()+".", f.standing())
	}
	if len(f.Variants) > 0 {
		sentences = append(sentences, "The page has "+humanize.Count(len(f.Variants), "further variant")+".")
	}
	return strings.Join(sentences, " ")
}

func (f *Finding) commandLines() (lines []string) {
	if f.Dir != "" {
		lines = append(lines, "report  "+filepath.Join(f.Dir, report.FileName))
	}
	lines = append(lines, "repeat  "+f.Repeat)
	if f.Dir != "" && f.Confirmed() {
		lines = append(lines, "try fix "+f.fixCommand(f.Dir))
	}
	if f.Send != "" {
		lines = append(lines, f.sendLine())
	}
	return lines
}

func (f *Finding) sendLine() string { return "send    " + f.Send + "    # for a bug report" }

// wrapped leaves the rest of a long text in its last line, which labelled shortens.
func wrapped(text string, linesMax int) []string {
	if text == "" || linesMax == 0 {
		return nil
	}

	lines := humanize.Wrap(humanize.Printable(text), textWidth)
	if len(lines) > linesMax {
		lines = append(lines[:linesMax-1], strings.Join(lines[linesMax-1:], " "))
	}
	return lines
}

func labelled(label string, texts []string) (lines []string) {
	for _, text := range texts {
		line, rest := humanize.CutLine(humanize.Printable(text), textWidth)
		if rest != "" {
			line += "…"
		}
		lines = append(lines, fmt.Sprintf("%-*s%s", len(Indent), label, line))
		label = ""
	}
	return lines
}
