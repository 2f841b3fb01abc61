package checklist

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"raftlab/harness/workload"
	"raftlab/linearizability"
)

func TestEachCheckThatCanFailNamesWhatWentWrong(t *testing.T) {
	names := []string{Function("cas"), Trees}
	for _, c := range all {
		if !strings.HasPrefix(c.FailsIf, "never") {
			names = append(names, c.Name)
		}
	}
	for _, w := range append(workload.All(), workload.Counters) {
		names = append(names, w.Checkers[0].Name)
	}

	for _, name := range names {
		if headline := HeadlineOfCheck(name); strings.Contains(headline, fmt.Sprintf("%q", name)) {
			t.Errorf("the check %q has only the headline: %s", name, headline)
		}
	}
}

// reported matches the pattern with which a checker reports a violation, unless it is a constant of package linearizability.
var reported = regexp.MustCompile(`(?:f\.add\(|f\.addAtEnd\(e, |pattern: )"([a-z-]+)"`)

func TestEachPatternOfACheckerHasAHeadline(t *testing.T) {
	files, _ := filepath.Glob("../../../../linearizability/judge/*.go") // the pattern is valid
	patterns := 0
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range reported.FindAllSubmatch(source, -1) {
			patterns++
			if HeadlineOf(linearizability.Pattern(match[1])) == "" {
				t.Errorf("%s reports %s, which has no headline", filepath.Base(file), match[1])
			}
		}
	}
	if patterns == 0 {
		t.Error("found no pattern in the source of the checkers")
	}
}
