package virtual

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

func TestTheFolderOfAFindingRepeatsItsRunInAFreshClone(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	shell := func(dir, script string, args ...string) string {
		t.Helper()
		command := exec.Command("sh", append([]string{"-ec", script, "sh"}, args...)...)
		command.Dir = dir
		out, err := command.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		return strings.TrimSpace(string(out))
	}

	store := changedStore(t, `mistake("local-read")`, "true")
	commit := shell(store, `git init -q; git add server go.mod; git -c user.name=t -c user.email=t@example.invalid commit -qm store; git rev-parse HEAD`)
	hunt := e2e.Invoke(t, "hunt", store, "--backend", "virtual", "--faults", "chain", "--count", "8", "--for", "20m", "--until-fail",
		"--parallel", "1", "--seed", "1", "--node-env", "DB_PASSWORD=made-up-4711", "--out", filepath.Join(store, "runs"))
	hunted, err := summary.Read(filepath.Join(store, "runs/latest-hunt"))
	if err != nil || hunt.Code != verdict.ExitFail {
		t.Fatalf("seed 1: got %v and %+v, want a finding", err, hunt)
	}
	finding := hunted.Findings[0]

	page, _ := os.ReadFile(filepath.Join(finding.Send, "report.html"))
	if !strings.Contains(string(page), commit) || !strings.Contains(string(page), "-members n1,n2,n3 -id n2") {
		t.Fatalf("seed 1: the page lacks the commit or the command line of a node:\n%s", hunt.Stdout)
	}
	shell(store, `! grep -rlF -e made-up-4711 -e "$1" "$2"`, store, finding.Send)

	dir := t.TempDir()
	got := typed(t, dir, shell(dir, `git clone -q "$1" .; cp -r "$2" sent; RAFTLAB=echo sh sent/repeat.sh`, store, finding.Send))
	first, _ := verdict.ReadResult(finding.Dir)
	second, _ := verdict.ReadResult(filepath.Join(dir, "runs/latest"))
	if got.Code != verdict.ExitFail || second.Fingerprint != first.Fingerprint {
		t.Errorf("seed 1: the clone has the fingerprint %s, want FAIL and %s: %+v", second.Fingerprint, first.Fingerprint, got)
	}
}
