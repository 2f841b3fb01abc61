package document

import (
	"errors"
	"fmt"
	"html/template"
	"strings"
	"testing"
)

// everyPlace has a text in each place that a block has for one.
func everyPlace(text func() string) []Block {
	return []Block{
		Section(text()), Part(text()), Say("", text()), Statement(text()), Heading{Level: OfFinding, Text: text()},
		Say(text(), text(), text()).Seeing(Link{Path: text(), URL: "report.html"}),
		List{Items: []string{text(), text()}},
		Lines{Label: text(), Lines: []string{text(), text()}},
		Code{text()},
		Command{Label: text(), Text: text(), Comment: text()},
		Table{Head: []string{text(), text()}, Rows: [][]Cell{{{Text: text()}, {Text: text(), Anchor: "a"}}}, Legend: text()},
	}
}

func same(text string) func() string { return func() string { return text } }

// written returns what each writer makes of the blocks.
func written(t *testing.T, blocks ...Block) (console, markdown, html string) {
	t.Helper()
	d := Document{Blocks: blocks}
	page, err := d.HTML()
	if err != nil {
		t.Fatal(err)
	}
	return Console(blocks...), d.Markdown(), string(page)
}

func TestEachWriterPrintsEachText(t *testing.T) {
	var texts []string
	blocks := everyPlace(func() string {
		texts = append(texts, fmt.Sprintf("t%02d", len(texts)))
		return texts[len(texts)-1]
	})

	console, markdown, html := written(t, blocks...)
	for _, output := range []string{console, markdown, html} {
		for _, text := range texts {
			if !strings.Contains(output, text) {
				t.Errorf("%s is missing in\n%s", text, output)
			}
		}
	}
}

func TestMarkdownFitsTheSummaryOfAGitHubStepAndKeepsEachFinding(t *testing.T) {
	details := strings.Repeat("&", 120_000) // each takes five bytes
	var blocks []Block
	for n := range 3 {
		blocks = append(blocks, Heading{Level: OfFinding, Text: fmt.Sprint("Finding ", n)}, Say("", details), Command{Label: "repeat", Text: "replay"})
	}

	_, markdown, html := written(t, blocks...)
	if len(markdown) > 1<<20 || strings.Count(markdown, leftOut) != 2 {
		t.Errorf("the page has %d bytes, and leaves out %d parts", len(markdown), strings.Count(markdown, leftOut))
	}
	if strings.Count(markdown, "## Finding") != 3 || strings.Count(markdown, "\nreplay\n") != 3 {
		t.Error("a finding has lost its title or its command")
	}
	if strings.Count(html, "&amp;") < 3*len(details) {
		t.Error("the HTML page lacks a part")
	}
}

func TestBothPagesHaveWhatTheConsoleLeavesOut(t *testing.T) {
	console, markdown, html := written(t, OnPages{Say("", "in full")}, OnConsole{Say("", "in short")})
	if strings.TrimSpace(console) != "in short" {
		t.Errorf("the console has %q", console)
	}
	for _, page := range []string{markdown, html} {
		if !strings.Contains(page, "in full") || strings.Contains(page, "in short") {
			t.Errorf("a page has\n%s", page)
		}
	}
}

func TestAPageLeavesOutAHeadingWithoutContent(t *testing.T) {
	_, markdown, _ := written(t, Section("a"), Part("b"), List{}, Section("c"), Part("d"), Say("", "e"), Section("f"))
	if !strings.HasSuffix(markdown, "\n\n## c\n\n### d\n\ne\n") || strings.Contains(markdown, "# a") || strings.Contains(markdown, "# b") {
		t.Errorf("got\n%s", markdown)
	}
}

func TestNoTextReachesTheTerminalAsAControlCharacter(t *testing.T) {
	console, _, _ := written(t, everyPlace(same("\x1b[2J\nFAIL\r"))...)
	if strings.ContainsAny(console, "\x1b\r") || strings.Contains(console, "\nFAIL") {
		t.Errorf("got %q", console)
	}
}

func TestNoTextBecomesATag(t *testing.T) {
	const evil = `"'></title></pre><img src=x onerror=alert(1)>`
	page, err := Document{Verdict: evil, Title: evil, Lead: evil, Blocks: everyPlace(same(evil))}.HTML(evil)
	if err != nil || strings.Contains(string(page), "<img") || strings.Contains(string(page), `"'`) {
		t.Errorf("%v:\n%s", err, page)
	}
}

func TestNoTextBecomesMarkdown(t *testing.T) {
	for want, block := range map[string]Block{
		`\## Finding 9`:                 Say("", "  ## Finding 9"),
		`- 1\. &lt;b&gt; \[a\](b)`:      List{Items: []string{"1. <b> [a](b)"}},
		"add `is_leader` to my\\_app":   Say("", "add `is_leader` to my_app"),
		"\\`&lt;img&gt;\\`":             Say("", "`<img>`"),
		"````\n```\n<b>\\n```\n````":    Code{"```", "<b>\n```"},
		"| a\\|b |\n|---|\n| \\`c\\` |": Table{Head: []string{"a|b"}, Rows: [][]Cell{Row("`c`")}},
	} {
		if _, markdown, _ := written(t, block); !strings.HasSuffix(markdown, "\n\n"+want+"\n") {
			t.Errorf("want %s at the end of\n%s", want, markdown)
		}
	}
}

func TestTheConsoleDividesNoPathAndNoCommand(t *testing.T) {
	path := strings.Repeat("/folder", 20)
	console, _, _ := written(t, everyPlace(same("see "+path+" too"))...)
	if strings.Count(console, path)*20 != strings.Count(console, "/folder") {
		t.Errorf("a path is divided:\n%s", console)
	}

	words := strings.Repeat("my folder/", 20)
	console, _, _ = written(t, Command{Text: words}, Code{words}, Say("", "a run").Seeing(Link{Path: words}))
	if strings.Count(console, words) != 3 {
		t.Errorf("a command or a link is divided:\n%s", console)
	}
}

func TestAPictureThatCannotBeDrawnIsAnError(t *testing.T) {
	broken := errors.New("no ink")
	_, err := Fragment(Picture{Draw: func() (template.HTML, error) { return "", broken }})
	if !errors.Is(err, broken) {
		t.Errorf("got %v", err)
	}
}
