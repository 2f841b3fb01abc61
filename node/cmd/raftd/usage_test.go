package main

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// examplesOf returns the lines below Example in the help of a command such as "members add", without the word raftd and the comment.
func examplesOf(t *testing.T, command string) (lines []string) {
	t.Helper()
	var help strings.Builder
	run(append(strings.Fields(command), "--help"), &help, &help)
	for _, found := range regexp.MustCompile(`(?m)^  \$ raftd ([^#\n]*)`).FindAllStringSubmatch(help.String(), -1) {
		lines = append(lines, found[1])
	}
	if len(lines) == 0 {
		t.Fatalf("raftd %s --help has no example:\n%s", command, &help)
	}
	return lines
}

func TestEachExampleInTheHelpWorks(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, text := range map[string]string{"config.jsonl": `{"key":"config/size","value":"1"}`, "migrate.sh": "#!/bin/sh\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}

	n1, n2, n3, n4 := freeAddress(t), freeAddress(t), freeAddress(t), freeAddress(t)
	port := func(address string) string { return strings.TrimPrefix(address, "127.0.0.1:") }
	local := strings.NewReplacer("n1:8000", n1, "n2:8000", n2, "n3:8000", n3, "n4:8000", n4, "127.0.0.1:8000", n1,
		"--port 8000", "--port "+port(n1), "--port 8001", "--port "+port(n2), "/var/lib/raftd", "restored")
	typed := func(line string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), program(t), strings.Fields(local.Replace(line))...)
		cmd.Dir = dir
		if isClient := !strings.HasPrefix(line, "--"); isClient {
			cmd.Env = append(cmd.Environ(), "RAFTD_NODES="+n1)
		}
		return cmd
	}
	succeeds := func(line string) {
		if said, err := typed(line).CombinedOutput(); err != nil {
			t.Fatalf("raftd %s: %v: %s", line, err, said)
		}
	}

	// The overview starts two nodes, and writes a key.
	overview := examplesOf(t, "")
	for i, address := range []string{n1, n2} {
		m := &member{t: t, address: address, cmd: typed(overview[i])}
		m.cmd.Stderr = &m.stderr
		m.run()
		m.awaitReady()
	}
	for _, line := range overview[2:] {
		succeeds(line)
	}
	start(t, n3, t.TempDir(), "--join", n1)
	start(t, n4, t.TempDir(), "--join", n1)

	// Each command finds what those before it have written.
	order := []string{"put", "get", "import", "list", "watch", "lock", "status", "health", "members", "members add", "members remove",
		"backup", "delete", "restore", "wal", "recover"}
	for _, command := range order {
		line := examplesOf(t, command)[0]
		if command == "watch" {
			expectFirstEvent(t, typed(line))
		} else {
			succeeds(line)
		}
	}

	for command := range examples {
		if !slices.Contains(order, strings.TrimPrefix(command, "raftd ")) {
			t.Errorf("the test does not execute the example of %s", command)
		}
	}
}

func expectFirstEvent(t *testing.T, watch *exec.Cmd) {
	t.Helper()
	output, err := watch.StdoutPipe()
	if err == nil {
		err = watch.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer watch.Wait()
	defer watch.Process.Kill()

	if event, err := bufio.NewReader(output).ReadString('\n'); !strings.Contains(event, "config/color") {
		t.Errorf("the watch printed %q (error: %v)", event, err)
	}
}
