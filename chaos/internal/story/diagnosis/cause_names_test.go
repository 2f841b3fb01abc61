package diagnosis

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

func TestCauseNamesHasEachBugInTheSource(t *testing.T) {
	declaration := regexp.MustCompile(`= bug\{"([^"]+)"`)
	files, _ := filepath.Glob("*.go")

	var want []string
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range declaration.FindAllStringSubmatch(string(source), -1) {
			want = append(want, match[1])
		}
	}

	slices.Sort(want)
	if got := CauseNames(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
