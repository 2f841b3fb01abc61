package main

import (
	"bytes"
	"compress/gzip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestABackupGoesThroughPipesAndGzip(t *testing.T) {
	t.Parallel()
	m := start(t, "", t.TempDir())
	m.put("k", "v")
	var packed bytes.Buffer
	packer := gzip.NewWriter(&packed)
	save := exec.Command(program(t), "backup", "--from", m.address, "--out", "-")
	save.Stdout = packer
	if err := save.Run(); err != nil || packer.Close() != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		input []byte
		says  string
	}{
		{packed.Bytes(), "restored  1 keys"},
		{packed.Bytes()[:packed.Len()-3], "unexpected EOF"},
		{[]byte("BZh91AY&SY"), "bzip2 -dc FILE | raftd restore --in -"},
		{nil, "stdin is empty"},
	} {
		load := exec.Command(program(t), "restore", "--in", "-", "--data", filepath.Join(t.TempDir(), "new"), "--advertise", "n1:8000")
		load.Stdin = bytes.NewReader(c.input)
		if out, err := load.CombinedOutput(); !strings.Contains(string(out), c.says) {
			t.Errorf("raftd restore ended with %v and printed %s, want %q", err, out, c.says)
		}
	}
}

func TestABackupReplacesNoLinkAndNoPipe(t *testing.T) {
	t.Parallel()
	m, dir := start(t, "", t.TempDir()), t.TempDir()
	link, pipe := filepath.Join(dir, "link"), filepath.Join(dir, "pipe")
	if os.Symlink("target", link) != nil || syscall.Mkfifo(pipe, 0o600) != nil {
		t.Fatal("cannot create a link and a pipe")
	}
	for range 2 { // the target is missing, and then exists
		mustRun(t, "backup", "--from", m.address, "--out", link, "--overwrite")
	}
	if _, err := os.Readlink(link); err != nil {
		t.Errorf("the link was replaced: %v", err)
	}
	mustRun(t, "restore", "--in", filepath.Join(dir, "target"), "--data", filepath.Join(dir, "a"), "--advertise", "n1:8000")
	if out, err := command(t, "backup", "--from", m.address, "--out", pipe, "--overwrite", "--timeout", "300ms"); err == nil {
		t.Errorf("a backup into a pipe without a reader succeeded: %s", out)
	}
	save := exec.CommandContext(t.Context(), program(t), "backup", "--from", m.address, "--out", pipe)
	if err := save.Start(); err != nil {
		t.Fatal(err)
	}
	mustRun(t, "restore", "--in", pipe, "--data", filepath.Join(dir, "b"), "--advertise", "n1:8000")
	if err := save.Wait(); err != nil {
		t.Errorf("the backup into a pipe ended with %v", err)
	}
}

func TestVerifyAcceptsOnlyAWholeBackupAndWritesNothing(t *testing.T) {
	t.Parallel()
	m := start(t, "", t.TempDir())
	m.put("k", "one\ntwo")
	whole, err := exec.Command(program(t), "backup", "--from", m.address, "--out", "-").CombinedOutput() // as with 2>&1
	if err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]struct {
		input []byte
		code  int
		says  string
	}{
		"whole":     {whole, exitOK, "verified  1 keys"},
		"cut":       {whole[:len(whole)-1], exitFailure, "cannot be restored"},
		"changed":   {bytes.ReplaceAll(whole, []byte("two"), []byte("TWO")), exitFailure, "cannot be restored"},
		"line ends": {bytes.ReplaceAll(whole, []byte("\n"), []byte("\r\n")), exitFailure, "cannot be restored"},
		"refusal":   {[]byte("raftd: backup: a terminal"), exitFailure, "add -T"},
	} {
		verify := exec.Command(program(t), "restore", "--verify", "--in", "-", "--data", "new")
		verify.Dir = t.TempDir()
		verify.Stdin = bytes.NewReader(c.input)
		out, err := verify.CombinedOutput()
		if verify.ProcessState.ExitCode() != c.code || !strings.Contains(string(out), c.says) {
			t.Errorf("%s: --verify ended with %v and printed %s, want the exit code %d and %q", name, err, out, c.code, c.says)
		}

		files, err := os.ReadDir(verify.Dir)
		if err != nil || len(files) > 0 {
			t.Errorf("%s: --verify left the files %v (error %v)", name, files, err)
		}
	}
}
