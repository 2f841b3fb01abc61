package virtual

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

// job is the outcome of the reusable action's script in one workspace.
type job struct {
	code            int
	output, summary string
}

// runAction executes the script of the reusable action. The inputs replace the defaults of action.yml.
func runAction(t *testing.T, workspace string, inputs ...string) job {
	t.Helper()
	script, err := filepath.Abs("../../../../.github/actions/hunt/hunt")
	if err != nil {
		t.Fatal(err)
	}
	summaryFile := filepath.Join(t.TempDir(), "summary.md")

	var output strings.Builder
	command := exec.CommandContext(t.Context(), script)
	command.Dir = workspace
	command.Env = append(command.Environ(), "PROJECT=", "BACKEND=virtual", "FLAGS=", "SHARD=", "MERGE=false", "RESULTS=raftlab-hunt")
	command.Env = append(command.Env, "GITHUB_STEP_SUMMARY="+summaryFile)
	command.Env = append(command.Env, inputs...)
	command.Stdout, command.Stderr = &output, &output
	code := e2e.ExitCode(t, command)

	summary, _ := os.ReadFile(summaryFile) // a job may write none
	return job{code, output.String(), string(summary)}
}

func TestTheActionMergesTheFindingOfAShard(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const flags = `FLAGS=--faults "kill store,kill api" --until list --seed 1 --parallel 1 --converge-within 10s`
	project := e2e.ExampleProject(t, "dead-connection", true)
	mergeWorkspace := t.TempDir()
	for _, shard := range []string{"1", "2"} {
		workspace := t.TempDir()
		results := "raftlab-shard-" + shard
		got := runAction(t, workspace, "PROJECT="+project, flags, "SHARD="+shard+"/2", "RESULTS="+results)

		err := os.Rename(filepath.Join(workspace, results+".tgz"), filepath.Join(mergeWorkspace, results+".tgz"))
		if err != nil {
			t.Fatalf("%v\n%s", err, got.output)
		}
	}

	got := runAction(t, mergeWorkspace, "MERGE=true")
	if got.code != verdict.ExitFail || !strings.Contains(got.summary, "worker does not recover after kill at store") {
		t.Fatalf("exit code %d\n%s\nsummary:\n%s", got.code, got.output, got.summary)
	}
}

func TestTheActionFailsIfAFixedBugIsBack(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	project := e2e.ExampleProject(t, "dead-connection", true)
	e2e.WriteFiles(t, project, map[string]string{"findings/dead-connection.txt": "at 1s kill store for 2s\n"})

	got := runAction(t, project, `FLAGS=--faults "kill api" --until list --seed 1`)
	if got.code != verdict.ExitFail || !strings.Contains(got.summary, "A fixed bug is back") {
		t.Fatalf("exit code %d, want a hunt that passes and a schedule that fails\n%s", got.code, got.output)
	}
}

func TestTheActionPassesOnOnlyWhatTheUserHasTyped(t *testing.T) {
	bin := t.TempDir()
	if err := os.WriteFile(filepath.Join(bin, "raftlab"), []byte("#!/bin/sh\nprintf '[%s]' \"$@\"\n"), 0o755); err != nil {
		t.Fatal(err)
	}

	for inputs, want := range map[string]string{
		"":                                   "[hunt][.]",
		"PROJECT=my shop:sync;SHARD=1/2":     "[hunt][my shop:sync][--shard][1/2]",
		"BACKEND=virtual;FLAGS=--for 1m":     "[hunt][.][--backend][virtual][--for][1m]",
		"FLAGS=--faults 'kill db' -f a.yml":  "[hunt][--faults][kill db][-f][a.yml]",
		"FLAGS=--project shop":               "[hunt][.][--project][shop]",
		"FLAGS=--system=.:sync --profile $X": "[hunt][--system=.:sync][--profile][$X]",
	} {
		env := append([]string{"PATH=" + bin + ":" + os.Getenv("PATH"), "BACKEND="}, strings.FieldsFunc(inputs, func(r rune) bool { return r == ';' })...)
		if got := runAction(t, t.TempDir(), env...); got.code != 0 || got.output != want {
			t.Errorf("with %q: exit code %d and %s, want %s", inputs, got.code, got.output, want)
		}
	}
}

func TestTheActionDoesNotPassWithoutShardsToMerge(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	got := runAction(t, t.TempDir(), "MERGE=true")
	if got.code != verdict.ExitUnknown {
		t.Fatalf("exit code %d\n%s", got.code, got.output)
	}
}
