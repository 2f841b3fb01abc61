package judge

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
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

func TestTheStallOfAnOldChainStillFails(t *testing.T) {
	run := healthy(t).chain().refuseWrites()
	current, err := json.Marshal(run.Record)
	if err != nil {
		t.Fatal(err)
	}
	stall := fmt.Sprintf(`"chain":{"stall":{"from_ns":%d,"to_ns":%d},`, troubled.From, troubled.To)
	old, err := record.ReadMeasurements(oldRun(t, map[string]string{"record.json": strings.Replace(string(current), `"chain":{`, stall, 1)}))
	if err != nil {
		t.Fatal(err)
	}
	run.Faults = old.Faults
	run.Observed = old.Observed

	r, c := run.judged()
	if c.Verdict != verdict.Fail || len(r.Stalls) != 1 || r.Stalls[0].Symptom != liveness.NoLeader {
		t.Errorf("got %+v with %+v", c, r.Stalls)
	}
}
