package listcmd

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestListExplainsEachCheckAsTheManualDoes(t *testing.T) {
	page, err := os.ReadFile("../../../../harness/docs/reference/checks.md")
	tables := regexp.MustCompile(`(?m)^\| check \| FAIL if \|\n(?:\|.*\n)+`).FindAllString(string(page), -1)
	rows := regexp.MustCompile("(?m)^\\| `(.*?)` \\| (.*) \\|$").FindAllStringSubmatch(strings.Join(tables, ""), -1)
	if len(rows) == 0 {
		t.Fatalf("checks.md has no table; error %v", err)
	}

	explained := map[string]string{}
	for _, row := range checkRows() {
		explained[row[0]] = row[1]
	}
	for _, row := range rows {
		for name := range strings.SplitSeq(row[1], "`, `") {
			if want := markup.ReplaceAllString(row[2], ""); explained[name] != want {
				t.Errorf("the check %q is explained as %q, want %q", name, explained[name], want)
			}
		}
	}
}
