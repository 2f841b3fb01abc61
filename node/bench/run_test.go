package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

// The benchmark starts its own binary with subcommands. In these tests, the benchmark runs in the test binary, so
// TestMain must run the subcommands.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-") {
		if err := dispatch(context.Background(), os.Args[1:]); err != nil {
			os.Stderr.WriteString(err.Error() + "\n")
			os.Exit(1)
		}
		return
	}
	os.Exit(m.Run())
}

// onDisk returns a directory on a disk. t.TempDir may be in memory.
func onDisk(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp(".", "test-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

func buildRaftd(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "raftd")
	build := exec.Command("go", "build", "-o", path, ".")
	build.Dir = "../cmd/raftd" // the package belongs to the module of raftd
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("cannot build raftd: %v\n%s", err, out)
	}
	return path
}

// nothingLeft fails the test if a file or a process of the run remains.
func nothingLeft(t *testing.T, dir string) {
	t.Helper()
	if entries, err := os.ReadDir(dir); err != nil || len(entries) > 0 {
		t.Errorf("the run left files in %s: %v (error %v)", dir, entries, err)
	}
	absolute, _ := filepath.Abs(dir)
	lines, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, file := range lines {
		if line, _ := os.ReadFile(file); bytes.Contains(line, []byte(absolute)) {
			t.Errorf("a process of the run still exists: %s %q", file, line)
		}
	}
}

func TestARunMeasuresEverySystemAndRemovesItsFilesAndProcesses(t *testing.T) {
	runtime.LockOSThread() // the kernel kills the child processes if this thread ends; see init in main.go
	dir := onDisk(t)
	o, err := parseOptions([]string{"-raftd", buildRaftd(t), "-dir", dir, "-conns", "1,5", "-reps", "2",
		"-time", "100ms", "-warmup", "20ms", "-keys", "100", "-verify", "20", "-systems", strings.Join(allSystems, ","), "-sizes", "1200", "-watchers", "10"}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	var out, progress bytes.Buffer
	if err := compare(t.Context(), o, &out, &progress); err != nil {
		t.Fatalf("the comparison failed: %v\n%s\n%s", err, &progress, &out)
	}
	for _, want := range []string{"| PUT | 1 | raftd |", "| GET | 5 | raftd |", "| PUT | 5 | etcd-http |", "| GET | 1 | etcd-grpc |", "| GET | 5 | bare |",
		"| raftd / etcd-grpc | PUT | 1 |", "| raftd-http / etcd-http | GET | 5 |", "| raftd-http / bare | PUT | 5 |",
		" 0 failed.", " 0 did not have the last acknowledged value", "measured: 40 of 40", "Repeat: `",
		"| bulk | 1200 keys |", "| list | 1200 keys |", "etcd-grpc, RangeStream", "| restart | 1200 keys |", "| watch | 10 watchers |", "| lock | 8 clients |"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the report does not contain %q", want)
		}
	}
	if t.Failed() {
		t.Log(out.String())
	}
	nothingLeft(t, dir)
}

// stopAt is an io.Writer that calls stop when the written text contains the word.
type stopAt struct {
	word string
	stop func()
}

func (s stopAt) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte(s.word)) {
		s.stop()
	}
	return len(b), nil
}

func TestAnInterruptedRunRemovesItsFilesAndProcesses(t *testing.T) {
	runtime.LockOSThread()
	dir := onDisk(t)
	o, err := parseOptions([]string{"-systems", "etcd-http,bare", "-dir", dir, "-conns", "1", "-time", "100ms", "-keys", "100"}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var out bytes.Buffer
	if err := compare(ctx, o, &out, stopAt{"etcd-http", cancel}); !errors.Is(err, context.Canceled) {
		t.Errorf("an interrupted run returned %v, want context.Canceled", err)
	}
	if !strings.Contains(out.String(), "measured: 1 of 12") {
		t.Errorf("the report of an interrupted run does not say that 1 of 12 cells was measured: %q", &out)
	}
	nothingLeft(t, dir)
}

func TestTheErrorContainsTheLogOfAServerThatEnded(t *testing.T) {
	runtime.LockOSThread()
	dir := onDisk(t)
	o, err := parseOptions([]string{"-raftd", "/bin/false", "-systems", "raftd", "-dir", dir}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	if err := compare(t.Context(), o, io.Discard, io.Discard); err == nil || !strings.Contains(err.Error(), "raftd-1 ended: exit status 1") {
		t.Errorf("raftd exits at once, but compare returned %v; want an error with its exit status", err)
	}
	nothingLeft(t, dir)
}

func TestTheErrorNamesTheInvalidOption(t *testing.T) {
	for args, want := range map[string]string{
		"":                                        "-raftd",
		"-systems redis":                          "redis",
		"-systems bare,bare":                      "bare,bare",
		"-systems bare -ops delete":               "delete",
		"-systems bare -conns 0":                  "-conns",
		"-systems bare -conns 1;2":                "-conns",
		"-systems bare -sizes 150":                "-sizes",
		"-systems bare -keys 10":                  "-keys",
		"-systems bare -value 8":                  "-value",
		"-systems bare -reps 0":                   "-reps",
		"-systems bare now":                       "now",
		"-raftd /nowhere/raftd":                   "/nowhere/raftd",
		"-raftd /bin/true -raftd /bin/true":       "two",
		"-raftd bare=/bin/true":                   "bare",
		"-raftd a=/bin/true -raftd a=/bin/true":   "two",
		"-raftd old=/bin/true -raftd /bin/true a": "unexpected",
	} {
		if _, err := parseOptions(strings.Fields(args), io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("parseOptions(%q) returned %v; want an error that contains %s", args, err, want)
		}
	}
	o, err := parseOptions(strings.Fields("-systems bare -quick -reps 7"), io.Discard)
	if err != nil || o.reps != 7 || len(o.connections) != 2 || o.measure != 700*time.Millisecond {
		t.Errorf("for -quick -reps 7, parseOptions returned %+v (error %v); want 7 repetitions of 700 ms, with 1 and with 64 connections", o, err)
	}
}

func TestTheReportedCommandLineIsQuotedForAShell(t *testing.T) {
	got := commandLine([]string{"-dir", "a b", "-type", "it's", ""})
	if !strings.HasSuffix(got, ` -dir 'a b' -type 'it'\''s' ''`) {
		t.Errorf("the command line is not quoted: %s", got)
	}
}
