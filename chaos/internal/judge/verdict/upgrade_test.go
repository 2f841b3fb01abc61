package verdict

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"raftlab/chaos/internal/record"
	"raftlab/linearizability"
)

// oldRun returns a run directory whose files have no format version.
func oldRun(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644)
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestAnOldChainGetsItsPartsInBothFiles(t *testing.T) {
	const text = `{"world": "docker", "faults": [{"what": {"kind": "chain"},
		"chain": {"rounds": [{"steps": [{"what": "kill", "node": "n1"}]}]}}]}`
	dir := oldRun(t, map[string]string{record.SummaryFile: text, "record.json": text})

	summary, unreadSummary := record.ReadSummary(dir)
	measured, unreadRecord := record.ReadMeasurements(dir)
	for _, s := range []record.Summary{summary, measured.Summary} {
		injections := s.Timeline().Injections
		if s.Backend != "docker" || len(injections) != 1 || injections[0].Name() != "crash n1" {
			t.Errorf("got %q with %+v (%v, %v)", s.Backend, injections, unreadSummary, unreadRecord)
		}
	}
}

func TestOnlyAnOldGapGetsItsOwnKind(t *testing.T) {
	for sentence, want := range map[string]linearizability.Pattern{
		"the stream went back: watch after 2 (#3 at n1) began again at position 1": "old-gap",
		"the stream went back: watch after 2 (#3 at n1) delivered a at position 1": "repeated-event",
	} {
		checked := fmt.Sprintf(`{"sentences": {"repeated-event": %q}}`, sentence)
		r, err := ReadResult(oldRun(t, map[string]string{record.SummaryFile: "{}", checksFile: checked}))
		if err != nil || len(r.Evidence.Sentences) != 1 || r.Evidence.Sentences[want] != sentence {
			t.Errorf("got %q and %v, want %s", r.Evidence.Sentences, err, want)
		}
	}
}

func TestTheReportInAnOldLogBecomesAViolationWithItsFunctionAndItsNode(t *testing.T) {
	const checked = `{"checks": [{"name": "no panic in any log", "verdict": "FAIL"}],
		"bugs_in_logs": {"panic no entry (in main.apply)": "n2: panic: no entry 7"}}`
	r, err := ReadResult(oldRun(t, map[string]string{record.SummaryFile: `{"verdict": "FAIL"}`, checksFile: checked}))
	all := r.Violations()
	if err != nil || len(all) != 2 {
		t.Fatalf("got %+v and %v", all, err)
	}

	v := all[1]
	if v.Kind != "panic no entry" || v.Function != "main.apply" || v.Moment.Node != "n2" || v.Moment.Line != "panic: no entry 7" {
		t.Errorf("got %+v", v)
	}
}
