package humanize

import (
	"strings"
	"testing"
)

func TestATableFitsTheWidthOfTheTerminalUnlessThatWouldSplitAWord(t *testing.T) {
	long := strings.Repeat("word ", 20) // 99 columns
	got := Table([][]string{{"A", "B"}, {"short", long}, {"é", "/" + strings.Repeat("x", 100)}})
	want := "A      B\n" +
		"short  " + strings.Repeat("word ", 18)[:89] + "\n" +
		"       word word\n" +
		"é      /" + strings.Repeat("x", 100) + "\n"
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestWrapLeavesALongPathWhole(t *testing.T) {
	got := strings.Join(Wrap("see  the\nfile /a/very/long/path for ünï cödé", 8), "|")
	if got != "see the|file|/a/very/long/path|for ünï|cödé" {
		t.Errorf("got %s", got)
	}
}

func TestALongPathInATableKeepsTheNextColumnAligned(t *testing.T) {
	lines := strings.Split(Table([][]string{{"PATH", "VERDICT"}, {"/" + strings.Repeat("x", 120), "PASS"}}), "\n")
	if strings.Index(lines[0], "VERDICT") != strings.Index(lines[1], "PASS") {
		t.Errorf("got %q", lines)
	}
}
