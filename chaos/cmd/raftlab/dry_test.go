package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

func TestADryRunRefusesWhatTheRunWouldRefuse(t *testing.T) {
	testenv.Linux(t)
	dir := t.TempDir()
	file := filepath.Join(dir, "docker-compose.yml")
	if err := os.WriteFile(file, []byte("services: {n1: {image: none}, n2: {image: none}}\nx-raftlab: {client: /bin/sh, port: 80}\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"run", dir, "--nodes", "n1,n1,n2"}, "names n1 twice"},
		{[]string{"run", dir, "--nodes", "n1,n1,n2", "--backend", "virtual"}, "names n1 twice"},
		{[]string{"hunt", dir, "--nodes", "n1,n2,n2"}, "names n2 twice"},
		{[]string{"run", "--suite", "real-time", "--backend", "process", "--out", file}, "is not a directory"},
		{[]string{"run", "--suite", "simulator", "--backend", "process", "--out", file}, "is not a directory"},
		{[]string{"run", "--suite", "real-time", "--backend", "process", "--binary-old", filepath.Join(dir, "missing")}, "--binary-old"},
	} {
		said := call(t, append(c.args, "--dry-run")...)
		if said.code != verdict.ExitUsage || !strings.Contains(said.stderr, c.want) {
			t.Errorf("%q: exit code %d, want an error with %q:\n%s", c.args, said.code, c.want, said.stderr)
		}
	}
}
