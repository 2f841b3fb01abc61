package main

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"raftlab/internal/testenv"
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

func TestSkipped(t *testing.T) { t.Skip("needs a unicorn") }
`

// module is a small module on a machine on which nothing has passed yet.
type module struct {
	t    *testing.T
	root string
}

func newModule(t *testing.T) module {
	m := module{t, t.TempDir()}
	m.write("go.mod", "module example\n\ngo 1.27.0\n")

	for _, name := range []string{"GOCACHE", "GOPATH", "GOENV"} { // these stay in the real home
		t.Setenv(name, answerOf("go", "env", name))
	}
	t.Setenv("DOCKER_HOST", "unix://"+filepath.Join(m.root, "none")) // a real engine could stop during the test

	place := "XDG_CACHE_HOME"
	if runtime.GOOS == "darwin" { // see os.UserCacheDir
		place = "HOME"
	}
	t.Setenv(place, t.TempDir())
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

func (m module) test(flags ...string) (string, error) {
	var said strings.Builder
	err := run(m.root, append(flags, "-vet=off", "--", "example/..."), &said, &said)
	return said.String(), err
}

func (m module) wantPass(flags ...string) string {
	m.t.Helper()
	said, err := m.test(flags...)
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

func TestAPlantedBugFailsATestThatHasPassed(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct{ name, folder, command, file, good, bad string }{
		{"compiled program", "node", "go run ./cmd", "node/cmd/main.go", "package main\nfunc main() {}", "package main\nfunc main() { panic(1) }"},
		{"script of the lab", "chaos", "sh ./script", "chaos/script", "true", "false"},
		{"script of the lab for the node", "node", "sh ../harness/script", "harness/script", "true", "false"},
		{"data", "chaos", "grep -r good testdata", "chaos/testdata/a/b.md", "good", "bad"},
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
	testenv.Slow(t)
	m := newModule(t)
	m.addTest("node", `[ -z "$RAFTLAB_MISTAKE" ]`)
	m.wantPass()

	t.Setenv("RAFTLAB_MISTAKE", "1")
	m.wantFailure()
}

func TestAChangeOfTheLabRepeatsNoTestOfTheNode(t *testing.T) {
	testenv.Slow(t)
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
	testenv.Slow(t)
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
		"-short --":               "no package is named",
		"-- example/...":          "no package matches",
		"-inputs -- example/gone": "is no file, folder or package",
	} {
		var said strings.Builder
		err := run(m.root, strings.Fields(args), &said, &said)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: the error is %v, want %q", args, err, want)
		}
	}
}

func TestAPassAndItsSkipsHoldInAnotherClone(t *testing.T) {
	testenv.Slow(t)
	m := newModule(t)
	m.addTest("node", "true")
	wantText(t, m.wantPass(), "needs a unicorn")

	clone := module{t, t.TempDir()}
	err := os.CopyFS(clone.root, os.DirFS(m.root))
	if err != nil {
		t.Fatal(err)
	}

	path := filepath.Join(t.TempDir(), "events")
	wantText(t, clone.wantPass("-events="+path), "example/node\t(cached)")
	events, _ := os.ReadFile(path)
	wantText(t, string(events), `"Action":"skip","Package":"example/node","Test":"TestSkipped"`)
}

func TestOnlyTheFailedPackageRunsAgain(t *testing.T) {
	testenv.Slow(t)
	m := newModule(t)
	m.addTest("node", "false")
	m.addTest("chaos", "true")

	m.wantFailure()
	wantText(t, m.wantFailure(), "example/chaos\t(cached)")
}

func TestCountLeavesNothingOut(t *testing.T) {
	testenv.Slow(t)
	m := newModule(t)
	m.addTest("node", "true")

	m.wantPass("-count=1")
	wantText(t, m.wantPass("-count=1"), "0 of 1 packages were left out")
}

func TestAPassIsNotKeptIfAnInputWasWrittenMeanwhile(t *testing.T) {
	testenv.Slow(t)
	m := newModule(t)
	m.addTest("node", "echo good >data; touch -t 200001010000 data")

	for range 2 {
		m.write("node/data", "bad")
		wantText(t, m.wantPass(), "0 of 1 packages were left out")
	}
}

func TestThePassOfSomeTestsIsNoPassOfTheOthers(t *testing.T) {
	testenv.Slow(t)
	m := newModule(t)
	m.addTest("node", "false")
	m.write("bin/only", "example/node TestSkipped\n")

	m.wantPass("-only=" + filepath.Join(m.root, "bin", "only"))
	m.wantFailure()
}

func TestASelectedTestThatDoesNotRunIsAnError(t *testing.T) {
	testenv.Slow(t)
	m := newModule(t)
	m.addTest("node", "true")
	m.write("bin/only", "example/node TestGone\n")

	_, err := m.test("-only=" + filepath.Join(m.root, "bin", "only"))
	wantText(t, fmt.Sprint(err), "TestGone was selected, but has not run")
}

func TestACompileErrorAndACrashAreShown(t *testing.T) {
	testenv.Slow(t)
	m := newModule(t)
	m.write("broken/p.go", "package p\nvar _ = missing")
	m.write("crash/p_test.go", `package p; import "testing"; func TestCrash(*testing.T) { go panic("boom"); select {} }`)

	said, err := m.test()
	wantText(t, fmt.Sprint(err), "go test has failed")
	wantText(t, said, "undefined: missing")
	wantText(t, said, "panic: boom")
}

func wantText(t *testing.T, said, want string) {
	t.Helper()
	if !strings.Contains(said, want) {
		t.Errorf("want %q in:\n%s", want, said)
	}
}
