package promises

import (
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Each earlier release tests a cluster. Then today's raftlab reads the run directory and repeats the run. Programs that read the files
// of the old run must find the same fields in the files of the new one.
func TestRunDirectoriesOfEarlierReleasesOpenAndHaveTheSameFields(t *testing.T) {
	t.Parallel()
	for _, release := range []string{previous, rounds, chains, ledger, steps, level5, level4, level3, level2, oldest} {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			work := t.TempDir()
			old := run(t, release, work, "run", "--faults", "crash leader", "--for", "5s", "--seed", "1", "--backend", "process", "--nodes", "3", "--binary", path(release, "raftd-lab"))
			lab := path(today, "raftlab")

			checked := output(t, work, lab, "check", old)
			var operations struct {
				Operations struct{ Operations json.Number }
			}
			readJSON(t, filepath.Join(old, "run.json"), &operations)
			if n := operations.Operations.Operations.String(); n == "" || !strings.Contains(strings.ReplaceAll(checked, ",", ""), n) {
				t.Errorf("the history of the %s release has %q operations, and today's raftlab check reads something else:\n%s", release, n, checked)
			}
			if release == previous {
				compareOperations(t, output(t, work, path(previous, "raftlab"), "export", "--edn", old), output(t, work, lab, "export", "--edn", old))
			}
			if err := os.Remove(filepath.Join(old, "report.html")); err != nil {
				t.Fatal(err)
			}
			output(t, work, lab, "report", old)
			page, err := os.ReadFile(filepath.Join(old, "report.html"))
			if err != nil || strings.Contains(string(page), "cannot be read") || strings.Contains(string(page), "evidence is missing") {
				t.Errorf("today's raftlab report cannot read a run of the %s release: %v; see it with: raftlab report RUN", release, err)
			}

			repeated := run(t, today, work, "replay", old)
			if release == previous {
				for _, file := range []string{"run.json", "check.json", "history.jsonl", "faults.jsonl"} {
					compareFields(t, filepath.Join(old, file), filepath.Join(repeated, file))
				}
			}
		})
	}
}

// The raftd of level 3 has no keys that expire, so today's raftlab must build its locks from registers, as that release did.
func TestTheWorkloadLockRunsOnEarlierReleasesOfRaftd(t *testing.T) {
	t.Parallel()
	for _, release := range []string{previous, level3} {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			dir := run(t, today, t.TempDir(), "run", "--faults", "crash leader", "--for", "5s", "--seed", "1", "--backend", "process", "--nodes", "3",
				"--workload", "lock", "--binary", path(release, "raftd-lab"))
			history, err := os.ReadFile(filepath.Join(dir, "history.jsonl"))
			if !strings.Contains(string(history), `"kind":"release"`) {
				t.Errorf("no client has got a lock and called release (error: %v):\n%.2000s", err, history)
			}
		})
	}
}

// compareOperations compares two exports of the same history. Each line is a map such as {:index 3, :type :ok}, and may have new fields.
func compareOperations(t *testing.T, old, new string) {
	t.Helper()
	is := strings.Split(new, "\n")
	for i, line := range strings.Split(old, "\n") {
		for field := range strings.SplitSeq(strings.Trim(line, " {}"), ", :") {
			if i >= len(is) || !strings.Contains(is[i], field) {
				t.Fatalf("line %d of the export was\n%s\nand today's raftlab export of the same history does not print %s: keep reading the old version of the format", i+1, line, field)
			}
		}
	}
}

// run lets raftlab test a cluster, and returns the run directory. On a busy machine, the verdict can be FAIL or UNKNOWN because
// elections take long. The files are complete in any case.
func run(t *testing.T, release, work string, args ...string) string {
	t.Helper()
	out := t.TempDir()
	var command *exec.Cmd
	var text []byte
	var err error
	for range 3 { // ENVIRONMENT, exit code 3, means that the machine was too busy for an election
		command = exec.CommandContext(t.Context(), path(release, "raftlab"), append(args, "--out", out)...)
		command.Dir = work
		if text, err = command.CombinedOutput(); command.ProcessState == nil || command.ProcessState.ExitCode() != 3 {
			break
		}
	}
	if command.ProcessState == nil || command.ProcessState.ExitCode() > 2 {
		t.Fatalf("raftlab %s of the release %q: %v\n%s", strings.Join(args, " "), release, err, text)
	}
	dir, err := filepath.EvalSymlinks(filepath.Join(out, "latest"))
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	return dir
}

func readJSON(t *testing.T, file string, into any) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, into)
	}
	if err != nil {
		t.Fatalf("%s: %v", file, err)
	}
}

func compareFields(t *testing.T, old, new string) {
	t.Helper()
	was, is := fileFields(t, old), fileFields(t, new)
	for _, field := range slices.Sorted(maps.Keys(was)) {
		if !is[field] {
			t.Errorf("%s of the previous release has the field %s, and that of today's raftlab has not: keep the field, beside what replaces it", filepath.Base(old), field)
		}
	}
}

// fileFields returns the fields of a JSON file, or of the lines of a .jsonl file, where the value of "type" names the kind of line.
func fileFields(t *testing.T, file string) map[string]bool {
	t.Helper()
	all := map[string]bool{}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	lines := []string{string(text)}
	if strings.HasSuffix(file, ".jsonl") {
		lines = slices.Collect(strings.Lines(string(text)))
	}
	for _, line := range lines {
		var value any
		if err := json.Unmarshal([]byte(line), &value); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		kind := ""
		if object, ok := value.(map[string]any); ok && len(lines) > 1 {
			kind, _ = object["type"].(string)
		}
		for _, field := range fields(kind, value) {
			all[field] = true
		}
	}
	return all
}
