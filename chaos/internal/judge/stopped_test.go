package judge

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
)

func TestARunThatAnEarlierGuardStoppedKeepsItsVerdict(t *testing.T) {
	for name, stored := range map[string]verdict.Verdict{"classic-local-read": verdict.Fail, "log-network-excused": verdict.Environment} {
		dir := unpack(t, name)
		var fields map[string]json.RawMessage
		if err := record.ReadJSON(dir, "record.json", &fields); err != nil {
			t.Fatal(err)
		}
		fields["failed"] = []byte(`{"run": "n1 tried to leave the copy", "blocked": true}`)

		stopped, err := json.Marshal(fields)
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, "record.json"), stopped, 0o644),
			os.WriteFile(filepath.Join(dir, record.SummaryFile), []byte(`{"verdict": "`+stored+`"}`), 0o644))
		if err != nil {
			t.Fatal(err)
		}

		r, err := record.Read(dir)
		if err != nil {
			t.Fatal(err)
		}
		if got := Run(t.Context(), r); got.Verdict != stored {
			t.Errorf("%s: got %s, want %s: %s", name, got.Verdict, stored, got.Reason)
		}
	}
}
