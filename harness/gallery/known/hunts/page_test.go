package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAPageMustEndAtItsViolationAndAgreeWithTheReport(t *testing.T) {
	for _, c := range []struct {
		reported, lastFault int
		want                string
	}{
		{reported: 2, lastFault: 15, want: "<nil>"},
		{reported: 2, lastFault: 25, want: "but a fault begins at 25ns"},
		{reported: 3, lastFault: 15, want: "different violations"},
	} {
		f := finding{Reason: "get (#2 at n1) missed put (#1 at n2)", Run: t.TempDir()}
		for name, text := range map[string]string{
			"run.json":      fmt.Sprintf(`{"reason": "get (#%d at n1)", "faults": [{"from_ns": %d}]}`, c.reported, c.lastFault),
			"history.jsonl": `{"id": 1, "return_ns": 10}` + "\n" + `{"id": 2, "return_ns": 20}` + "\n" + `{"id": 3, "return_ns": 30}` + "\n",
		} {
			err := os.WriteFile(filepath.Join(f.Run, name), []byte(text), 0o600)
			if err != nil {
				t.Fatal(err)
			}
		}
		if got := fmt.Sprint(f.checkPage()); !strings.Contains(got, c.want) {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}
