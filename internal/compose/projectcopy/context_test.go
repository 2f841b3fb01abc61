package projectcopy

import (
	"context"
	"io/fs"
	"os"
	"strings"
	"testing"
)

// built returns the files in the context that Docker gets, and whether this is the user's folder.
func built(t *testing.T, files map[string]string) (names string, isOriginal bool) {
	t.Helper()
	files["compose.yaml"] = "services: {api: {build: .}}"
	files["Dockerfile"] = "FROM scratch\nCOPY . /app"
	project := load(t, files)

	builder := Builder{Project: project, Docker: func(_ context.Context, _ string, args ...string) error {
		dir := args[len(args)-1]
		isOriginal = dir == project.WorkingDir
		return fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
			if err == nil && !entry.IsDir() {
				names += " " + name
			}
			return err
		})
	}}
	if err := builder.Build(t.Context(), project.Services["api"]); err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(names), isOriginal
}

const aRun = "20260102-030405-pause-1/run.json"

func TestABuildGetsTheFilesOfTheUserButNoResults(t *testing.T) {
	t.Parallel()
	got, _ := built(t, map[string]string{
		"runs/" + aRun: "", "deploy/out/.gitignore": "*\n", "deploy/out/" + aRun: "",
		"test/" + aRun: "", "test/latest/run.json": "", "test/own.sh": "",
		"src/runs/main.go": "", "venv/.gitignore": "*\n", "sql/20260102-030405-users-2/up.sql": "",
		".dockerignore": "Dockerfile\ntarget\n!target/*/server", "target/release/server": "", "target/release/large": "",
	})
	const want = ".dockerignore Dockerfile compose.yaml sql/20260102-030405-users-2/up.sql src/runs/main.go target/release/server " +
		"test/own.sh venv/.gitignore"
	if got != want {
		t.Errorf("the build gets %s, want %s", got, want)
	}
}

func TestAContextIsMirroredOnlyIfABuilderWouldGetResults(t *testing.T) {
	t.Parallel()
	for ofBuildKit, want := range map[string]bool{"runs": true, "other": false, "*\n!**/*.json": false} {
		_, isOriginal := built(t, map[string]string{"runs/" + aRun: "", ".dockerignore": "runs", "Dockerfile.dockerignore": ofBuildKit})
		if isOriginal != want {
			t.Errorf("with the rules %q, the build gets the original: %t", ofBuildKit, isOriginal)
		}
	}
}
