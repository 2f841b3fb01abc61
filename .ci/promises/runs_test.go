package promises

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var killLeader = []string{"run", "--faults", "crash leader", "--for", "5s", "--seed", "1", "--backend", "process", "--nodes", "3", "--binary", labNode}

var processRun = sample{name: "run", first: oldest, write: func(p project) { p.runInRealTime(p.release, "old", pass, killLeader...) }}

// Today's raftlab reads the run directory, and repeats the run. The nodes are those of the old release if it is compiled, or else today's.
func TestRunDirectoriesOfEarlierReleasesOpenAndRepeat(t *testing.T) {
	t.Parallel()
	processRun.each(t, func(t *testing.T, release string) {
		t.Parallel()
		p := processRun.open(t, release)

		checked := p.want(pass, today, "check", oldRun)
		var run struct {
			Operations struct{ Operations json.Number }
		}
		readJSON(t, p.file(oldRun, "run.json"), &run)
		count := run.Operations.Operations.String()
		if count == "" || !strings.Contains(strings.ReplaceAll(checked, ",", ""), count) {
			t.Errorf("the history of the release %s has %q operations, and today's raftlab check reads something else:\n%s", release, count, checked)
		}

		must(t, os.Remove(p.file(oldRun, "report.html")))
		p.want(pass, today, "report", oldRun)
		page := p.read(oldRun + "/report.html")
		if strings.Contains(page, "cannot be read") || strings.Contains(page, "evidence is missing") {
			t.Errorf("today's raftlab report cannot read a run of the release %s; see it with: raftlab report RUN", release)
		}

		p.runInRealTime(today, "runs", unknownVerdict, "replay", oldRun)
	})
}

// Programs that read the files of the old run must find the same fields in the files of the new one. Some fields depend on the pace of
// the machine, so the old run is no saved one.
func TestARunHasTheFieldsOfThePreviousRelease(t *testing.T) {
	t.Parallel()
	p := newProject(t, previous)
	p.install(previous, "raftd-lab")
	p.runInRealTime(previous, "old", unknownVerdict, killLeader...)

	export := func(release string) string {
		return output(t, p.dir, path(release, "raftlab"), "export", "--edn", oldRun)
	}
	compareOperations(t, export(previous), export(today))

	p.runInRealTime(today, "runs", unknownVerdict, "replay", oldRun)
	for _, file := range []string{"run.json", "check.json", "history.jsonl", "faults.jsonl"} {
		compareFields(t, p.file(oldRun, file), p.file("runs", "latest", file))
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

// runInRealTime lets raftlab test a cluster in the new folder out, up to three times, until the exit code is at most codeMax. On a busy
// machine, elections take long, which can give FAIL, UNKNOWN or ENVIRONMENT. The files are complete except with ENVIRONMENT.
func (p project) runInRealTime(release, out string, codeMax int, args ...string) {
	p.t.Helper()
	var code int
	var said string
	for range 3 {
		must(p.t, os.RemoveAll(p.file(out)))
		code, said = p.raftlab(release, append(args, "--out", out)...)
		isVerdict := code >= pass && code <= environment
		if !isVerdict {
			break
		}
		if code <= codeMax && exists(p.file(out, "latest")) {
			return
		}
	}
	p.t.Fatalf("raftlab %s of the release %q has the exit code %d, want a run and at most %d:\n%s", strings.Join(args, " "), release, code, codeMax, said)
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
