package promises

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The exit codes of raftlab.
const (
	pass           = 0
	fail           = 1
	unknownVerdict = 2
	environment    = 3
	wrongUsage     = 64
)

// A project is a user's folder, in which one release has worked. That release's programs lie beside the folder, so that the files which
// they write name no other place.
type project struct {
	t       *testing.T
	dir     string
	release string
}

// labNode is the raftd-lab beside a project. A run records this path, and its replay finds the program there.
const labNode = "../raftd-lab"

// newProject returns an empty project. Its path is in /tmp, and has neither TMPDIR nor the name of a user.
func newProject(t *testing.T, release string) project {
	t.Helper()
	parent, err := os.MkdirTemp("/tmp", "sample")
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(parent)) })

	p := project{t, filepath.Join(parent, "project"), release}
	must(t, os.Mkdir(p.dir, 0o755))
	return p
}

// install puts programs of a release beside the project. They are no symbolic links, which raftlab would resolve.
func (p project) install(release string, programs ...string) {
	p.t.Helper()
	for _, name := range programs {
		if os.Link(path(release, name), p.file("..", name)) != nil { // another file system
			output(p.t, "", "cp", path(release, name), p.file("..", name))
		}
	}
}

func (p project) file(names ...string) string {
	return filepath.Join(append([]string{p.dir}, names...)...)
}

func (p project) read(name string) string {
	p.t.Helper()
	text, err := os.ReadFile(p.file(name))
	must(p.t, err)
	return string(text)
}

func (p project) write(name, text string) {
	p.t.Helper()
	must(p.t, os.WriteFile(p.file(name), []byte(text), 0o644))
}

// copyExample fills the project with a folder of harness/examples, as the project's release has it.
func (p project) copyExample(name string) {
	p.t.Helper()
	must(p.t, os.CopyFS(p.dir, os.DirFS(path(p.release, "source", "harness", "examples", name))))
}

func (p project) raftlab(release string, args ...string) (code int, said string) {
	program := path(release, "raftlab")
	if release == p.release && exists(p.file("..", "raftlab")) {
		program = p.file("..", "raftlab")
	}

	command := exec.CommandContext(p.t.Context(), program, args...)
	command.Dir = p.dir
	command.Env = append(command.Environ(), "TMPDIR=/tmp")
	text, _ := command.CombinedOutput() // a program that does not start has the exit code -1
	return command.ProcessState.ExitCode(), string(text)
}

// want runs the raftlab of a release, and ends the test unless it has this exit code.
func (p project) want(code int, release string, args ...string) string {
	p.t.Helper()
	got, said := p.raftlab(release, args...)
	if got != code {
		p.t.Fatalf("raftlab %s of the release %q has the exit code %d, want %d:\n%s", strings.Join(args, " "), release, got, code, said)
	}
	return said
}

// wantReportOfHunt checks that today's raftlab opens the directory of a hunt.
func (p project) wantReportOfHunt(hunt string) {
	p.t.Helper()
	_, said := p.raftlab(today, "report", hunt)
	if !strings.Contains(said, "summary.md") {
		p.t.Errorf("today's raftlab does not recognise the hunt:\n%s", said)
	}
}

// wantOnlyKnownFindings repeats a hunt with today's raftlab, and with the known.yml of the old hunt.
func (p project) wantOnlyKnownFindings(hunt ...string) {
	p.t.Helper()
	code, said := p.raftlab(today, append(hunt, "--known", oldKnown)...)
	if code != pass || !strings.Contains(said, "no new finding") || strings.Contains(said, "no longer occurs") {
		p.t.Errorf("seed 1: with the old known.yml, today's hunt has the exit code %d, want 0 and only known findings:\n%s", code, said)
	}
}

// The files that a release writes with --out old.
const (
	oldRun      = "old/latest"
	oldHunt     = "old/latest-hunt"
	oldKnown    = "old/latest-hunt/known.yml"
	oldFindings = "old/latest-hunt/findings"
)
