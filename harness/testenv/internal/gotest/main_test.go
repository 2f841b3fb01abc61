package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// commandTest is a test that passes if a shell command has succeeded before m.Run, where Go's cache sees nothing.
const commandTest = `package p

import (
	"os/exec"
	"testing"
)

var failure = exec.Command("sh", "-c", %q).Run()

func TestCommand(t *testing.T) {
	if failure != nil {
		t.Fatal(failure)
	}
}
`

// module is a small module with a docker command of its own, which prints the file bin/image.
type module struct {
	t    *testing.T
	root string
}

func newModule(t *testing.T) module {
	m := module{t, t.TempDir()}
	m.write("go.mod", "module example\n\ngo 1.26\n")
	m.write("bin/image", "good")
	m.write("bin/path/docker", "#!/bin/sh\ncat \"${0%/*}/../image\"\n")

	// A folder of the machine's PATH could change during the test, and with it the fingerprint.
	path := filepath.Join(m.root, "bin", "path")
	for _, name := range []string{"go", "sh", "cat", "grep"} {
		program, err := exec.LookPath(name)
		if err == nil {
			err = os.Symlink(program, filepath.Join(path, name))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", path)
	return m
}

func (m module) write(name, text string) {
	m.t.Helper()
	path := filepath.Join(m.root, name)
	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if err == nil {
		err = os.WriteFile(path, []byte(text), 0o700)
	}
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m module) addTest(folder, command string) {
	m.t.Helper()
	m.write(folder+"/p_test.go", fmt.Sprintf(commandTest, command))
}

func (m module) test() (string, error) {
	var said strings.Builder
	err := run(m.root, []string{"-vet=off", "--", "./..."}, &said, &said)
	return said.String(), err
}

func (m module) wantPass() string {
	m.t.Helper()
	said, err := m.test()
	if err != nil {
		m.t.Fatalf("%v:\n%s", err, said)
	}
	return said
}

func (m module) wantFailure() string {
	m.t.Helper()
	said, err := m.test()
	if err == nil || !strings.Contains(said, "--- FAIL: TestCommand") {
		m.t.Fatalf("the error is %v, want a failed test:\n%s", err, said)
	}
	return said
}

func TestAPlantedMistakeFailsATestThatHasPassed(t *testing.T) {
	for _, c := range []struct{ name, folder, command, file, good, bad string }{
		{"compiled program", "node", "go run ./cmd", "node/cmd/main.go", "package main\nfunc main() {}", "package main\nfunc main() { panic(1) }"},
		{"script of the lab", "chaos", "sh script", "chaos/script", "true", "false"},
		{"script of the lab for the node", "node", "sh ../harness/script", "harness/script", "true", "false"},
		{"image", "chaos", "docker | grep good", "bin/image", "good", "bad"},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newModule(t)
			m.addTest(c.folder, c.command)
			m.write(c.file, c.good)
			m.wantPass()

			m.write(c.file, c.bad)
			m.wantFailure()
		})
	}
}

func TestANewSettingRepeatsATest(t *testing.T) {
	m := newModule(t)
	m.addTest("node", `[ -z "$RAFTLAB_MISTAKE" ]`)
	m.wantPass()

	t.Setenv("RAFTLAB_MISTAKE", "1")
	m.wantFailure()
}

func TestAChangeOfTheLabRepeatsNoTestOfTheNode(t *testing.T) {
	m := newModule(t)
	m.addTest("node", "true")
	m.wantPass()

	m.write("chaos/script", "false")
	said := m.wantPass()
	if !strings.Contains(said, "example/node\t(cached)") {
		t.Errorf("the test ran again:\n%s", said)
	}
}

func TestTheLabIsTestedAfterAFailureOfTheNode(t *testing.T) {
	m := newModule(t)
	m.addTest("node", "false")
	m.addTest("chaos", "true")

	said := m.wantFailure()
	if !strings.Contains(said, "ok  \texample/chaos") {
		t.Errorf("the lab was not tested:\n%s", said)
	}
}

func TestArgumentsThatWouldHideTestsAreRefused(t *testing.T) {
	m := newModule(t)
	for args, want := range map[string]string{
		"-short --":        "no package is named",
		"-- ./...":         "no package matches",
		"-skip=A -- ./...": "-skip carries the fingerprint",
	} {
		var said strings.Builder
		err := run(m.root, strings.Fields(args), &said, &said)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: the error is %v, want %q", args, err, want)
		}
	}
}
