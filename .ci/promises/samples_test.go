package promises

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A sample is a project with files that earlier releases have written, and that every later release must open. The file
// testdata/RELEASE/NAME.tar.xz has it as that release has left it, without compiled programs.
type sample struct {
	name        string
	first, last string        // the releases that write it; without a last one, all since the first
	write       func(project) // runs the programs of the project's release
}

// each runs a subtest for each release that writes the sample.
func (s sample) each(t *testing.T, test func(t *testing.T, release string)) {
	for _, release := range releases[slices.Index(releases, s.first):] {
		t.Run(release, func(t *testing.T) { test(t, release) })
		if release == s.last {
			break
		}
	}
}

// open returns a copy of the sample that the test may change. With .ci/compatible --save, it saves the sample and ends the test.
func (s sample) open(t *testing.T, release string) project {
	t.Helper()
	archive := filepath.Join("testdata", release, s.name+".tar.xz")
	if writesAnew(release) {
		written := s.writeAnew(t, release)
		if os.Getenv("SAVE") != "" {
			written.pack(archive)
			t.Skip("saved", archive)
		}
		return written
	}

	if !exists(archive) {
		t.Fatalf(".ci/promises/%s does not exist; write it with: .ci/compatible --save %s", archive, release)
	}
	p := newProject(t, release)
	output(t, "", "tar", "--extract", "--no-same-owner", "--file", archive, "--directory", p.dir)

	if release == previous {
		p.install(previous, "raftd-lab")
	} else {
		p.install(today, "raftd-lab")
	}
	return p
}

func (s sample) writeAnew(t *testing.T, release string) project {
	t.Helper()
	p := newProject(t, release)
	p.install(release, "raftlab", "raftd-lab")
	s.write(p)
	return p
}

// pack saves the project, unless a file tells of this machine. It leaves out compiled programs, each of which is larger than all samples.
func (p project) pack(archive string) {
	p.t.Helper()
	home, err := os.UserHomeDir()
	must(p.t, err)
	clone, err := filepath.EvalSymlinks(path(today, "source"))
	must(p.t, err)
	private := []string{home + "/.", home + "/go", clone + "/", os.Getenv("RELEASES")} // a node in virtual time has the HOME /root

	must(p.t, filepath.WalkDir(p.dir, func(file string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		if bytes.HasPrefix(content, []byte("\x7fELF")) {
			return os.Remove(file)
		}

		for _, place := range private {
			if bytes.Contains(content, []byte(place)) {
				p.t.Fatalf("%s names %s of this machine, so the sample is not saved", strings.TrimPrefix(file, p.dir+"/"), place)
			}
		}
		return nil
	}))

	must(p.t, os.MkdirAll(filepath.Dir(archive), 0o755))
	output(p.t, "", "tar", "--create", "--xz", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--file", archive, "--directory", p.dir, ".")
}
