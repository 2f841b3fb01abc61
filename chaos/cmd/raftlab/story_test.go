package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

const savedRuns = "../../internal/judge/verdict/testdata/saved/"

// consoleOfFinding returns the lines of a hunt's console from the heading of its only finding to the end of that section.
func consoleOfFinding(result verdict.Result, symptoms failure.Failure) []string {
	f := summary.Finding{Number: 1, Safety: true, Symptom: symptoms[0].Identity(), Reason: result.Reason, Dir: result.Dir, Repeat: "x", Send: "x"}
	hunt.Narrate(&f, symptoms)

	var said strings.Builder
	hunted := summary.Summary{Verdict: verdict.Fail, Findings: []*summary.Finding{&f}}
	hunted.Print(&said, result.Dir)
	_, section, _ := strings.Cut(said.String(), "== What is broken\n")
	section, _, _ = strings.Cut(section, "\n\n== ")
	return strings.Split(section, "\n")
}

func TestTheFirstScreenOfEachClassicBugHasAtMost40Lines(t *testing.T) {
	testenv.Long(t)
	for _, archive := range archivesOf(t, savedRuns+"classic-*.tar.gz") {
		result := finishedRun(t, archive)
		if lines := consoleOfFinding(result, failure.Of(result)); len(lines) < 8 || len(lines) > 40 {
			t.Errorf("%s has %d lines:\n%s", archive, len(lines), strings.Join(lines, "\n"))
		}
	}
}

func TestTheReportOfAFindingIsAboutItAndNotAboutAGraverBugOfItsRun(t *testing.T) {
	result := finishedRun(t, savedRuns+"story-stale-read-and-panic.tar.gz")
	symptoms := failure.Of(result)

	var path string
	for _, line := range consoleOfFinding(result, symptoms.Without([]string{symptoms[0].Name()})) {
		if page, found := strings.CutPrefix(line, "report  "); found {
			path = page
		}
	}
	page, err := os.ReadFile(filepath.Clean(path))
	top, _, _ := strings.Cut(string(page), "</header>")
	_, heading, _ := strings.Cut(top, "<h1>")
	if err != nil || !strings.HasPrefix(heading, "A node reported a bug in its log: panic: quokka") || strings.Contains(top, "<svg") {
		t.Errorf("got %v, and a page that begins with %.200s", err, heading)
	}
}
