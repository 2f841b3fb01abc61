package virtual

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/report"
	"raftlab/internal/testenv"
)

func TestAFindingEndsWithItsFirstViolationAndHasTheWordsOfItsReport(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	out := t.TempDir()
	var said strings.Builder
	// A variable keeps the hunt from trying ordinary builds.
	const words = "hunt --backend virtual --mutant reply-before-fsync --faults power-cut --node-env LAB=1 --seed 1 --until-fail --for 1h"
	code := run(t, append(strings.Fields(words), "--nodes", "3", "--parallel", "1", "--count", "5", "--out", out), &said)
	s, err := summary.Read(filepath.Join(out, "latest-hunt"))
	if err != nil || code != verdict.ExitFail || s.CPU.Search == 0 || s.CPU.Examining == 0 || s.Shrinks.Finished == 0 {
		t.Fatalf("want FAIL, CPU times and a finished shrink; got %d, %+v, %+v (%v):\n%s", code, s.CPU, s.Shrinks, err, &said)
	}
	f := slices.MinFunc(s.Findings, func(a, b *summary.Finding) int { return a.Number - b.Number })
	result, err := verdict.ReadResult(f.Dir)
	page, unread := report.Read(f.Dir)
	if err != nil || unread != nil || len(result.Moments) == 0 {
		t.Fatalf("the run %s does not say when it failed: %v, %v", f.Dir, err, unread)
	}
	first := result.Moments[0]
	if slices.ContainsFunc(result.Faults, func(r fault.Record) bool { return r.From > first.At }) {
		t.Errorf("a fault begins after the violation at %v:\n%s", first.At, f.Schedule)
	}
	story := page.Story()
	if f.Title == "" || !strings.Contains(fmt.Sprint(story), f.Title) || len(f.Diagnosis.Log) == 0 {
		t.Errorf("the finding has the title %q and %d log lines, but its report says %+v", f.Title, len(f.Diagnosis.Log), story)
	}
}
