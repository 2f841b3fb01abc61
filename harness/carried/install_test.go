package carried

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/harness/testenv"
)

// quickGo stands for the go command. It writes an empty script in place of each program, which would take minutes to compile, and passes
// on all else. The real build for virtual time is a hard link too.
const quickGo = `#!/bin/sh
program() { printf '#!/bin/sh\n' > "$1" && chmod +x "$1"; }
case "$1 $2" in
build*) while [ "$1" != -o ]; do shift; done; program "$2" ;;
"run ./internal/virtual/overlay/build") program "$0.cached" && ln "$0.cached" "$3" ;;
*) PATH=${PATH#*:} exec go "$@" ;;
esac
`

// .ci/install tests the real programs.
func TestMakeInstallWritesTheManualAndWhatTheTagCarryNeeds(t *testing.T) {
	_, err := exec.LookPath("make")
	testenv.Require(t, err)
	dir := t.TempDir()
	packed, overlay := filepath.Join(dir, "linux"), filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(filepath.Join(dir, "go"), []byte(quickGo), 0o700); err != nil {
		t.Fatal(err)
	}
	install := exec.CommandContext(t.Context(), "make", "-C", "../..", "install", "DESTDIR=", "PREFIX="+dir+"/my programs", "CARRIED="+packed)
	install.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"))
	if said, err := install.CombinedOutput(); err != nil {
		t.Fatalf("make install: %v:\n%s", err, said)
	}
	for _, name := range []string{"my programs/bin/raftlab", "my programs/share/doc/raftlab/README.md", "linux/programs.tar.zst"} {
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
			t.Error(err)
		}
	}
	list, _ := json.Marshal(map[string]any{"Replace": map[string]string{"linux/Dockerfile": filepath.Join(packed, "Dockerfile")}}) // strings always have an encoding
	if err := os.WriteFile(overlay, list, 0o600); err != nil {
		t.Fatal(err)
	}
	if said, err := exec.CommandContext(t.Context(), "go", "build", "-tags", "carry", "-overlay", overlay, ".").CombinedOutput(); err != nil {
		t.Errorf("go build -tags carry: %v:\n%s", err, said)
	}
}

func TestOnlyAPackageOrAnEngineGetsTheProgramsOfTheOtherProcessor(t *testing.T) {
	_, err := exec.LookPath("make")
	testenv.Require(t, err)

	for _, c := range []struct{ target, docker, want string }{
		{"install", "exit 1", "amd64"},
		{"install", "echo amd64", "amd64"},
		{"install", "echo arm64", "amd64 arm64"},
		{"package", "echo amd64", "amd64 arm64"},
	} {
		dir := t.TempDir()
		err := os.WriteFile(filepath.Join(dir, "docker"), []byte("#!/bin/sh\n"+c.docker+"\n"), 0o700)
		if err != nil {
			t.Fatal(err)
		}

		plan := exec.CommandContext(t.Context(), "make", "--dry-run", "-C", "../..", c.target)
		plan.Env = append(os.Environ(), "GOARCH=amd64", "PATH="+dir+":"+os.Getenv("PATH"))
		said, err := plan.CombinedOutput()
		if err != nil || !strings.Contains(string(said), `processors="`+c.want+`"`) {
			t.Errorf("%+v: make ends with the error %v, and plans:\n%s", c, err, said)
		}
	}
}

// The prefix lies below a file, because root can write to each folder.
func TestMakeInstallRefusesAPrefixThatItCannotWriteBeforeItCompiles(t *testing.T) {
	_, err := exec.LookPath("make")
	testenv.Require(t, err)

	dir := t.TempDir()
	file, packed := filepath.Join(dir, "go"), filepath.Join(dir, "linux")
	err = os.WriteFile(file, []byte(quickGo), 0o700)
	if err != nil {
		t.Fatal(err)
	}

	install := exec.CommandContext(t.Context(), "make", "-j2", "-C", "../..", "install", "DESTDIR=", "PREFIX="+file+"/local", "CARRIED="+packed)
	install.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"))
	said, err := install.CombinedOutput()
	if err == nil || !strings.Contains(string(said), "cannot write to "+file) {
		t.Errorf("make install ends with the error %v, and says:\n%s", err, said)
	}

	_, err = os.Stat(packed)
	if err == nil {
		t.Error("make install has begun to compile")
	}
}

func TestMakeSaysThatGoIsTooOld(t *testing.T) {
	_, err := exec.LookPath("make")
	testenv.Require(t, err)

	dir := t.TempDir()
	const oldGo = "#!/bin/sh\n[ $1 = version ] && echo go version go1.19.8 linux/amd64\n"
	err = os.WriteFile(filepath.Join(dir, "go"), []byte(oldGo), 0o700)
	if err != nil {
		t.Fatal(err)
	}

	for _, target := range []string{"chaos", "test"} {
		command := exec.CommandContext(t.Context(), "make", "-C", "../..", target)
		command.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"))
		said, err := command.CombinedOutput()
		if err == nil || !strings.Contains(string(said), "or later, but PATH has Go 1.19") {
			t.Errorf("make %s ends with the error %v, and says:\n%s", target, err, said)
		}
	}
}
