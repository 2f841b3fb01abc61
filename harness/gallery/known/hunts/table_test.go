package main

import (
	"os"
	"strings"
	"testing"
)

// write replaces all that follows the heading, so no other section may stand there.
func TestTheManualEndsWithTheTableOfTheResults(t *testing.T) {
	t.Chdir("..")
	all, err := readBugs("bugs.tsv")
	if err != nil {
		t.Fatal(err)
	}
	r, err := readResults()
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(manualPage)
	if err != nil {
		t.Fatal(err)
	}

	want := heading + r.table(all)
	if !strings.HasSuffix(string(page), want) {
		t.Errorf("%s must end with\n%s", manualPage, want)
	}
}
