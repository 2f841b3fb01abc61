package virtual

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

// byMaintainer has the lines that no trial can settle. They follow those of init.
const byMaintainer = `    not-executed: [OK NOT_LEADER, OK NOT_EXECUTED]
    hash: hash
    add: Admin/AddServer {"id":"{name}"}
    remove: Admin/RemoveServer {"id":"{name}"}
    member: Admin/Member {"id":"{name}"}
  not-promised: damaged-files
  exits: input/output error|no space left on device
  variants:
    four: {profile: four, environment: {MEMBERS: "n1,n2,n3,n4"}}
    five: {profile: five, environment: {MEMBERS: "n1,n2,n3,n4,n5"}}
`

func contentOf(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// storeWithGRPC returns a copy of the example store that serves its clients with grpc-go, and has no x-raftlab section.
func storeWithGRPC(t *testing.T) string {
	dir := changedStore(t, "	n.serveClients()", "	n.serveGRPC()")
	services, _, _ := strings.Cut(contentOf(t, filepath.Join(dir, "docker-compose.yml")), "x-raftlab:")
	e2e.WriteFiles(t, dir, map[string]string{
		"docker-compose.yml": strings.Replace(services, "expose: [8000]", "expose: [9000]", 1),
		"server/grpc.go":     contentOf(t, "testdata/grpc/grpc.go"),
		"server/kv.proto":    contentOf(t, "testdata/grpc/kv.proto"),
		"go.mod":             strings.Replace(contentOf(t, "../../../../go.mod"), "module raftlab", "module example.com/store", 1),
		"go.sum":             contentOf(t, "../../../../go.sum"),
	})
	return dir
}

func TestTheExampleStoreWithGRPC(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := storeWithGRPC(t)
	raftlab := func(t *testing.T, line string) e2e.Output {
		return e2e.InvokeIn(t, dir, []string{"DOCKER_HOST=unix://no-engine", e2e.SharedBuild("grpc")}, strings.Fields(line)...)
	}
	if got := raftlab(t, "init"); got.Code != verdict.ExitPass || !strings.Contains(got.Stdout, "wrote   cas: ") {
		t.Fatalf("init: %+v", got)
	}
	written := contentOf(t, filepath.Join(dir, "docker-compose.yml"))
	written = strings.Replace(written, "nodes: n1,n2,n3", "nodes: n*", 1) // the variants have more
	written = strings.Replace(written, "confirmed: [", `confirmed: ['add OK "result":"OK"', 'remove OK "result":"OK"', `, 1)
	e2e.WriteFiles(t, dir, map[string]string{"docker-compose.yml": written + byMaintainer})

	t.Run("passes, and a seed repeats", func(t *testing.T) {
		for _, scenario := range []string{"kill-leader", "deposed-leader", "removed-node"} {
			var fingerprints [2]string
			for i := range fingerprints {
				out := t.TempDir()
				got := raftlab(t, "run "+scenario+" --system . --backend virtual --seed 1 --out "+out)
				if got.Code != verdict.ExitPass {
					t.Fatalf("seed 1: %+v", got)
				}
				fingerprints[i] = fingerprintsIn(t, out)[scenario+" 1"]
			}
			if fingerprints[0] == "" || fingerprints[0] != fingerprints[1] {
				t.Errorf("%s has the fingerprints %q", scenario, fingerprints)
			}
		}
	})

	for _, c := range classicBugs {
		t.Run(c.bug, func(t *testing.T) {
			var got e2e.Output
			for seed := 1; seed <= 5 && got.Code != verdict.ExitFail; seed++ { // as in withFailingSeed
				got = raftlab(t, "run "+c.scenario+" --system ."+c.variant+" --backend virtual --node-env MISTAKE="+c.bug+" --seed "+strconv.Itoa(seed))
			}
			if got.Code != verdict.ExitFail {
				t.Fatalf("none of the seeds 1 to 5 fails; the last one gave %+v", got)
			}
			checkCauses(t, c.bug, strings.Join(strings.Fields(got.Stdout), " "))
		})
	}
}
