package doctor

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/host/scratch"
)

func TestDoctorReportsTheFaultsOfKilledRunsOnly(t *testing.T) {
	out := filepath.Join(t.TempDir(), "runs")
	dir := filepath.Join(out, "20260101-000000-default-1")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	journal, err := fault.CreateJournal(filepath.Join(dir, "faults.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	if err := journal.Write(fault.JournalEntry{Step: fault.Intent, Record: fault.Record{Number: 1, Nodes: []string{"n1"}}, Backend: "process"}); err != nil {
		t.Fatal(err)
	}
	if err := journal.Close(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second) // in case the container engine does not answer
	defer cancel()
	if f := leftovers(ctx, out); !strings.Contains(f.Found, "1 fault not healed") || f.Mend == "" {
		t.Errorf("leftovers returned %+v; want one fault that was not healed, and how to fix it", f)
	}
	run, err := scratch.Hold(dir) // as an active run does
	if err != nil {
		t.Fatal(err)
	}
	defer run.Release()
	if f := leftovers(ctx, out); strings.Contains(f.Found, "not healed") {
		t.Errorf("for an active run, leftovers returned %+v; want no faults", f)
	}
	if f := leftovers(ctx, t.TempDir()); strings.Contains(f.Found, "not healed") {
		t.Errorf("for a directory without runs, leftovers returned %+v; want no faults", f)
	}
}

func TestDoctorSaysWhatVirtualTimeNeeds(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	if f := virtualTime(t.Context()); !strings.Contains(f.Mend, "on linux/amd64") || f.Fatal {
		t.Errorf("without Go, got %+v", f)
	}
}

func TestDoctorDoesNotSayWorksWithoutTheAnswerOfAContainer(t *testing.T) {
	t.Setenv("DOCKER_HOST", "unix:///nonexistent/docker.sock")
	if f := reach(t.Context(), docker.Options{RunID: "doctor"}); !f.Fatal || f.Found == "works" {
		t.Errorf("got %+v", f)
	}
	if f := privateCopy(t.Context(), docker.Options{RunID: "doctor", AgentImage: "none"}); f.Mend == "" {
		t.Errorf("got %+v", f)
	}
}

func TestDoctorWarnsOfSnapUntilTMPDIRIsSet(t *testing.T) {
	const root = "/var/snap/docker/common/var-lib-docker"
	if snap(root, "/tmp") == nil || snap(root, "/home/me/tmp") != nil || snap("/var/lib/docker", "/tmp") != nil {
		t.Error("want a warning only for an engine from snap with temporary files in /tmp")
	}
}
