package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/systems/raftkv"
	"raftlab/internal/testenv"
)

const userProject = `# three nodes of my store
version: "2.4"
services:
  db1: {image: "IMAGE", command: ["--listen", ":8000", "--advertise", "db1:8000", "--data", "/data", "--join", "db1:8000,db2:8000,db3:8000", "--bootstrap", "--open"]}
  db2: {image: "IMAGE", command: ["--listen", ":8000", "--advertise", "db2:8000", "--data", "/data", "--join", "db1:8000,db2:8000,db3:8000", "--bootstrap", "--open"]}
  db3: {image: "IMAGE", command: ["--listen", ":8000", "--advertise", "db3:8000", "--data", "/data", "--join", "db1:8000,db2:8000,db3:8000", "--bootstrap", "--open"]}
`

func userFolder(t *testing.T) (dir, file string) {
	t.Helper()
	dir = t.TempDir()
	file = filepath.Join(dir, "docker-compose.yml")
	if err := os.WriteFile(file, []byte(strings.ReplaceAll(userProject, "IMAGE", raftkv.DefaultImage)), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir, file
}

func TestInitDescribesTheProjectAndChangesNothingTheSecondTime(t *testing.T) {
	testenv.Long(t)
	_, err := exec.LookPath("python3")
	testenv.Require(t, err)
	dir, file := userFolder(t)
	before, _ := os.ReadFile(file)
	got := invoke(t, nil, "init", dir, "--write-only", "--language", "python")
	first, err := os.ReadFile(file)
	if got.code != verdict.ExitPass || err != nil || !strings.HasPrefix(string(first), string(before)) || !strings.Contains(string(first), "\n  nodes: db1,db2,db3\n") {
		t.Fatalf("exit code %d (error %v), want the old text and the section x-raftlab in\n%s\n%s%s", got.code, err, first, got.stdout, got.stderr)
	}
	client := filepath.Join(dir, "raftlab-client.py")
	if err := os.WriteFile(client, []byte("#!/bin/sh\n# changed by the user\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	got = invoke(t, nil, "init", dir, "--write-only")
	second, _ := os.ReadFile(file)
	program, _ := os.ReadFile(client)
	if got.code != verdict.ExitPass || string(second) != string(first) || !strings.Contains(string(program), "changed by the user") {
		t.Errorf("the second call changed a file (exit code %d): %s%s", got.code, got.stdout, got.stderr)
	}
	if got = invoke(t, nil, "init", dir, "--write-only", "--language", "pyhton"); got.code != verdict.ExitUsage || !strings.Contains(got.stderr, "use python or go") {
		t.Errorf("exit code %d, want %d for a wrong language also in a prepared folder: %s", got.code, verdict.ExitUsage, got.stderr)
	}
	got = invoke(t, nil, "run", "no-faults", "--system", dir, "--seed", "1", "--dry-run")
	if got.code != verdict.ExitPass || !strings.Contains(got.stdout, "\nend 15s\n") {
		t.Errorf("exit code %d, want a schedule without faults:\n%s%s", got.code, got.stdout, got.stderr)
	}
}

// The client must not change the Go package of the user, and the run compiles it.
func TestInitWritesAClientInGoBesideAPackageOfTheUser(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	_, err := exec.LookPath("go")
	testenv.Require(t, err)
	dir, _ := userFolder(t)
	for name, text := range map[string]string{"go.mod": "module example.com/store\n", "store.go": "package store\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got := invoke(t, nil, "init", dir, "--write-only", "--language", "go"); got.code != verdict.ExitPass {
		t.Fatalf("exit code %d: %s%s", got.code, got.stdout, got.stderr)
	}
	build := exec.Command("go", "build", ".")
	build.Dir = dir
	if said, err := build.CombinedOutput(); err != nil {
		t.Errorf("the package of the user no longer compiles: %v: %s", err, said)
	}
	if got := invoke(t, nil, "run", "no-faults", "--system", dir, "--dry-run"); got.code != verdict.ExitPass {
		t.Errorf("exit code %d, want a client that compiles: %s", got.code, got.stderr)
	}
}

func TestInitSaysWhyItCannotPrepareAFolder(t *testing.T) {
	empty := t.TempDir()
	for dir, name := range map[string]string{empty: empty, "nats": "./nats"} { // nats is also a system of the gallery
		if got := invoke(t, nil, "init", dir); got.code != verdict.ExitUsage || !strings.Contains(got.stderr, name+" has no compose file") {
			t.Errorf("exit code %d, want %d and an error that names the folder %s: %s", got.code, verdict.ExitUsage, name, got.stderr)
		}
	}
}

func TestAnErrorNamesWhatTheFolderOfTheUserLacks(t *testing.T) {
	testenv.Long(t)
	dir, file := userFolder(t)
	text, _ := os.ReadFile(file)
	if err := os.WriteFile(file, append(text, "x-raftlab: {client: 'true', nodes: 'db1,db2,db3', port: 8000}\n"...), 0o600); err != nil {
		t.Fatal(err)
	}
	got := invoke(t, nil, "run", "no-faults", "--dry-run", "--system", dir, "--nodes", "db1,db7")
	if want := `raftlab: --nodes: service "db7" is not in the compose project; did you mean db1`; got.code != verdict.ExitUsage || !strings.Contains(got.stderr, want) {
		t.Errorf("exit code %d, want %d and %q: %s", got.code, verdict.ExitUsage, want, got.stderr)
	}
	t.Chdir(t.TempDir())
	if err := os.Mkdir("empty", 0o700); err != nil {
		t.Fatal(err)
	}
	flags := launch.NewFlags()
	flags.System = "empty"
	if _, err := flags.Plan(); err == nil || !strings.Contains(err.Error(), "empty has no compose file, such as compose.yaml") {
		t.Errorf("Plan returned %v for an empty folder, want an error that names the missing file", err)
	}
}

func TestInitPrintsTheSectionThatItCannotAdd(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	for text, want := range map[string]string{
		"{services: {db: {image: redis}}}\n": `"x-raftlab": {"about":"Redis"`, "services: {db: {image: redis}}\n...\n": "\nx-raftlab:\n",
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "compose.yaml"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := invoke(t, nil, "init", dir, "--write-only"); got.code == verdict.ExitPass || !strings.Contains(got.stdout, want) || !strings.Contains(got.stderr, "add it by hand") {
			t.Errorf("for %q, exit code %d; want an error, and the text %q in\n%s%s", text, got.code, want, got.stdout, got.stderr)
		}
	}
}

func TestInitLeadsToAVerdictWithFaults(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	_, err := docker.FindImage(t.Context(), raftkv.DefaultImage)
	testenv.Require(t, err)
	dir, file := userFolder(t)
	text, _ := os.ReadFile(file)
	// The name of the third node looks like that of a helper, and a second option overrules the port of the first node.
	text = []byte(strings.NewReplacer("db3", "backup", `"--advertise", "db1:8000"`, `"--listen", ":8001", "--advertise", "db1:8001"`, "db1:8000", "db1:8001").Replace(string(text)))
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	got := invoke(t, nil, "init", dir)
	if text, _ = os.ReadFile(file); !strings.Contains(string(text), "  nodes: backup,db1,db2\n  port: backup=8000,db1=8001,db2=8000\n") {
		t.Errorf("want the nodes and ports of the running project in\n%s\n%s%s", text, got.stdout, got.stderr)
	}
	next := regexp.MustCompile(`\nnext    raftlab (run .*)\n`).FindStringSubmatch(got.stdout)
	if got.code != verdict.ExitPass || next == nil || !strings.Contains(got.stdout, "no faults yet") {
		t.Fatalf("exit code %d, want a PASS that says that no fault was injected, and the next command:\n%s%s", got.code, got.stdout, got.stderr)
	}
	got = invoke(t, nil, strings.Fields(next[1])...)
	if !regexp.MustCompile(`\n(PASS|FAIL|UNKNOWN) `).MatchString(got.stdout) || !strings.Contains(got.stdout, "verified: ") {
		t.Errorf("%s: exit code %d, want a verdict and a fault with evidence:\n%s%s", next[1], got.code, got.stdout, got.stderr)
	}
}

func TestInitAddsTheSectionToTheFirstFileOfItsFlag(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first, second := filepath.Join(dir, "local.yml"), filepath.Join(dir, "more.yml")
	err := errors.Join(os.WriteFile(first, []byte("services:\n  api: {image: shop}\n"), 0o600),
		os.WriteFile(second, []byte("services:\n  db: {image: postgres}\n"), 0o600))
	if err != nil {
		t.Fatal(err)
	}

	got := invoke(t, nil, "init", "-f", first, "-f", second, "--write-only")
	text, _ := os.ReadFile(first)
	if !strings.Contains(got.stdout, "an application: api, db") || !strings.Contains(string(text), "\nx-raftlab:") {
		t.Errorf("init said %s%s, and left\n%s", got.stdout, got.stderr, text)
	}
}
