// Package testenv skips tests that need something that the machine lacks, such as Docker or /dev/fuse. It also compiles programs
// for tests.
package testenv

import (
	"os"
	"runtime"
	"testing"
)

// Our tests must work without a registry, so they and the tests that they start do without Ryuk. `raftlab clean` removes what a killed test
// has left.
func init() {
	const ryukSwitch = "TESTCONTAINERS_RYUK_DISABLED"
	if os.Getenv(ryukSwitch) == "" {
		os.Setenv(ryukSwitch, "true")
	}
}

// Long marks a test that takes half a CPU second or more, compiles a program, or needs containers or a browser.
// `make test` skips it with -short, and `make test-all` runs it.
func Long(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("skipped by -short; `make test-all` runs it")
	}
}

// Linux skips the test on other systems, which cannot run nodes as local processes.
func Linux(t testing.TB) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("this test needs Linux, and this is " + runtime.GOOS)
	}
}

// Require skips the test if err is not nil. The text of err says what the machine lacks. If RAFTLAB_REQUIRE_DOCKER is set,
// as in .ci/run, Require fails the test instead of skipping it.
func Require(t testing.TB, err error) {
	t.Helper()
	if err == nil {
		return
	}
	if os.Getenv("RAFTLAB_REQUIRE_DOCKER") != "" {
		t.Fatal("RAFTLAB_REQUIRE_DOCKER is set, but this machine cannot run the test: ", err)
	}
	t.Skip(err)
}

// SocketDir is like t.TempDir, but its path leaves room for a socket, whose path has at most 103 bytes on macOS and 107 on Linux.
// TMPDIR alone takes half of that on a Mac.
func SocketDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("/tmp", "socket")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		err := os.RemoveAll(dir)
		if err != nil {
			t.Error(err)
		}
	})
	return dir
}
