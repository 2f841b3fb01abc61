package virtual

import (
	"crypto/rand"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/testenv"
	"raftlab/internal/virtual/machine"
)

// ledgerSource stores a file in its volume at its first start, and notes that outside of the volume. With an argument, it looks for the file.
const ledgerSource = `package main

import (
	"os"
	"time"
)

func main() {
	_, isNew := os.Stat("/stored")
	data, _ := os.ReadFile("/data/entry")
	if len(os.Args) > 1 {
		if string(data) != "paid" {
			os.Stdout.WriteString("the entry is lost\n")
		}
		return
	}
	if isNew != nil {
		f, _ := os.Create("/data/entry")
		f.WriteString("paid")
		f.Sync()
		os.Create("/stored")
	}
	for {
		os.WriteFile("/data/unsynced", []byte("x"), 0o600)
		time.Sleep(time.Second)
	}
}
`

// ledgerProject has a date, which would otherwise follow that of the image.
const ledgerProject = `services:
  db: {image: IMAGE, volumes: [/data]}
x-raftlab:
  date: 2020-01-01
  eventually:
    the entry stays: {db: [/ledger, check]}
`

func TestAnImageKeepsInAPowerCutWhatItHasSyncedAndItsSeedRepeats(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	testenv.Require(t, docker.Available(t.Context()))
	testenv.Require(t, machine.CheckSupervisor())
	dir := t.TempDir()
	image := "raftlab/ledger:" + rand.Text() // another test on this machine must not replace it between two runs
	for name, text := range map[string]string{
		"main.go": ledgerSource, "compose.yaml": strings.Replace(ledgerProject, "IMAGE", image, 1),
		"schedule": "seed 1\nat 1s power-cut db for 1s\nend 4s\n",
	} {
		err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600)
		if err != nil {
			t.Fatal(err)
		}
	}
	build := testenv.Build(filepath.Join(dir, "ledger"), "main.go")
	build.Dir, build.Env = dir, append(build.Environ(), "CGO_ENABLED=0")
	said, err := build.CombinedOutput()
	if err == nil {
		err = docker.BuildImage(t.Context(), image, "/ledger", map[string]string{"/ledger": filepath.Join(dir, "ledger")})
	}
	if err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	t.Cleanup(func() { _ = exec.Command("docker", "rmi", image).Run() })

	cache := []string{"XDG_CACHE_HOME=" + t.TempDir()} // so the first run unpacks the image, and the second does not
	expect := func(code int, text string, options ...string) (fingerprint string) {
		t.Helper()
		out := t.TempDir()
		args := []string{"run", "--system", dir, "--backend", "virtual", "--schedule", filepath.Join(dir, "schedule"), "--out", out}
		got := e2e.InvokeIn(t, t.TempDir(), cache, append(args, options...)...)
		result, err := verdict.ReadResult(filepath.Join(out, "latest"))
		if err != nil || got.Code != code || !strings.Contains(got.Stdout, text) {
			t.Fatalf("seed 1 with %q: exit code %d, want %d and %q (%v):\n%s%s", options, got.Code, code, text, err, got.Stdout, got.Stderr)
		}
		return result.Fingerprint
	}
	first := expect(verdict.ExitPass, "1 invariant held")
	again := expect(verdict.ExitPass, "1 invariant held")
	if first == "" || first != again {
		t.Errorf("seed 1 has the fingerprints %q and %q", first, again)
	}
	expect(verdict.ExitFail, "the entry is lost", "--ignore-fsync", "--converge-within", "5s")
}
