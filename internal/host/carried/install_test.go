package carried

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/internal/testenv"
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
	testenv.Long(t)
	dir := t.TempDir()
	packed, overlay := filepath.Join(dir, "linux"), filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(filepath.Join(dir, "go"), []byte(quickGo), 0o700); err != nil {
		t.Fatal(err)
	}
	install := makeInCopy(t, dir, "install", "DESTDIR=", "PREFIX="+dir+"/my programs", "CARRIED="+packed, "ENGINE=false")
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
	for _, c := range []struct{ target, engine, want string }{
		{"install", "false", "amd64"},
		{"install", "echo amd64", "amd64"},
		{"install", "echo arm64", "amd64 arm64"},
		{"package", "echo amd64", "amd64 arm64"},
	} {
		plan := makeInCopy(t, t.TempDir(), "--dry-run", c.target, "ENGINE="+c.engine+"; true")
		plan.Env = append(plan.Env, "GOARCH=amd64")
		said, err := plan.CombinedOutput()
		if err != nil || !strings.Contains(string(said), `processors="`+c.want+`"`) {
			t.Errorf("%+v: make ends with the error %v, and plans:\n%s", c, err, said)
		}
	}
}

// The prefix lies below a file, because root can write to each folder.
func TestMakeInstallRefusesAPrefixThatItCannotWriteBeforeItCompiles(t *testing.T) {
	dir := t.TempDir()
	file, packed := filepath.Join(dir, "go"), filepath.Join(dir, "linux")
	err := os.WriteFile(file, []byte(quickGo), 0o700)
	if err != nil {
		t.Fatal(err)
	}

	install := makeInCopy(t, dir, "-j2", "install", "DESTDIR=", "PREFIX="+file+"/local", "CARRIED="+packed)
	said, err := install.CombinedOutput()
	if err == nil || !strings.Contains(string(said), "cannot write to "+file) {
		t.Errorf("make install ends with the error %v, and says:\n%s", err, said)
	}

	_, err = os.Stat(packed)
	if err == nil {
		t.Error("make install has begun to compile")
	}
}
