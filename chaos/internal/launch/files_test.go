package launch

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// writeNamedFiles makes a working directory with a default compose file, and with two others in the folder deploy.
func writeNamedFiles(t *testing.T) {
	t.Helper()
	t.Chdir(writeFolder(t, described))
	err := os.Mkdir("deploy", 0o700)
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"basic.yml": "services: {db1: {image: basic}}",
		"test.yml":  "services: {db2: {image: test}}\nx-raftlab: {always: {no twins: {db1: ./twins.sh}}}",
	} {
		err := os.WriteFile(filepath.Join("deploy", name), []byte(text), 0o600)
		if err != nil {
			t.Fatal(err)
		}
	}
}

var namingFiles = []string{"-f deploy/basic.yml -f deploy/test.yml", "--system deploy/basic.yml+deploy/test.yml"}

func TestEachNamedFileCanHaveInvariants(t *testing.T) {
	writeNamedFiles(t)
	for _, flags := range namingFiles {
		f := planned(t, "no-faults "+flags).Folder()
		if len(f.Always) != 1 || !f.Application() || f.Dir != "deploy" {
			t.Errorf("%s: got %+v, want an application in deploy with one invariant", flags, f)
		}
	}
}

func TestContainersGetAllNamedFiles(t *testing.T) {
	writeNamedFiles(t)
	for _, flags := range namingFiles {
		got := planned(t, "no-faults "+flags).project.options().Files
		if !slices.Equal(got, []string{"deploy/basic.yml", "deploy/test.yml"}) {
			t.Errorf("%s: compose gets the files %q", flags, got)
		}
	}
}

func TestVirtualTimeReadsAllNamedFiles(t *testing.T) {
	writeNamedFiles(t)
	for _, flags := range namingFiles {
		project, err := readFolder(planned(t, "no-faults "+flags).Folder(), "")
		if err != nil {
			t.Fatal(err)
		}
		if project.Services["db1"].Image != "basic" || project.Services["db2"].Image != "test" {
			t.Errorf("%s: got the services %+v", flags, project.Services)
		}
	}
}

func TestTheCommandOfARunNamesItsFiles(t *testing.T) {
	writeNamedFiles(t)
	command := planned(t, "no-faults "+namingFiles[0]).Invocation().Command()
	if !strings.Contains(command, namingFiles[1]) || strings.Contains(command, "--compose") {
		t.Errorf("got %s, want only %s", command, namingFiles[1])
	}
}

func TestAMissingFileIsNamed(t *testing.T) {
	writeNamedFiles(t)
	for _, flags := range []string{"-f deploy/basic.yml -f typo.yml", "--system deploy/basic.yml+typo.yml", "--system typo.yml"} {
		said := dryRun(t, "no-faults "+flags)
		if !strings.Contains(said, "typo.yml") || !strings.Contains(said, "no such file") && !strings.Contains(said, "needs a compose file") {
			t.Errorf("%s: got %s", flags, said)
		}
	}
}

func TestASectionWithoutEffectIsNamed(t *testing.T) {
	writeNamedFiles(t)
	limits := planned(t, "no-faults --system . -f docker-compose.yml -f deploy/test.yml").project.ignoredFields()
	if len(limits) != 1 || !strings.Contains(limits[0], "deploy/test.yml had no effect") {
		t.Errorf("got the limits %q", limits)
	}
}
