package judge

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/record"
)

// The runs in verdict/testdata/saved pin the judge: one for each classic bug, and one on each side of each excuse. write.sh there writes them.
const savedRuns = "verdict/testdata/saved"

// expectedChecks returns the lines of expected.txt, by the name of their run.
func expectedChecks(t *testing.T) map[string]string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(savedRuns, "expected.txt"))
	if err != nil {
		t.Fatal(err)
	}

	expected := map[string]string{}
	for line := range strings.Lines(string(text)) {
		name, checks, _ := strings.Cut(strings.TrimSpace(line), " ")
		expected[name] = checks
	}
	return expected
}

// checksOf returns a result in the form of expected.txt.
func checksOf(r verdict.Result) string {
	names := map[verdict.Verdict][]string{}
	for _, c := range r.Checks {
		names[c.Verdict] = append(names[c.Verdict], c.Name)
	}

	text := string(r.Verdict)
	for _, v := range slices.Sorted(maps.Keys(names)) {
		text += fmt.Sprintf("; %s: %s", v, strings.Join(names[v], ", "))
	}
	return text
}

// unpack returns the directory of a saved run.
func unpack(t *testing.T, name string) string {
	t.Helper()
	file, err := os.Open(filepath.Join(savedRuns, name+".tar.gz"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	unzipped, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}

	dir := t.TempDir()
	archive := tar.NewReader(unzipped)
	for {
		entry, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		if err != nil {
			t.Fatal(err)
		}
		if entry.Typeflag != tar.TypeReg {
			continue
		}

		path := filepath.Join(dir, entry.Name)
		content, err := io.ReadAll(archive)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, content, 0o644))
		if err != nil {
			t.Fatal(err)
		}
	}
}

// savedRecord returns the record of a saved run, after some changes.
func savedRecord(t *testing.T, name string, changes ...func(*record.Record)) record.Record {
	t.Helper()
	dir := unpack(t, name)
	r, err := record.Read(dir)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}

	for _, change := range changes {
		change(&r)
		r.ReadFiles(record.Open(dir))
	}
	return r
}

func TestTheSavedRunsKeepTheirChecks(t *testing.T) {
	expected := expectedChecks(t)
	archives, _ := filepath.Glob(filepath.Join(savedRuns, "*.tar.gz")) // the pattern is valid
	if len(archives) == 0 || len(archives) != len(expected) {
		t.Fatalf("got %d saved runs, and the checks of %d", len(archives), len(expected))
	}

	for _, name := range slices.Sorted(maps.Keys(expected)) {
		got := checksOf(Run(t.Context(), savedRecord(t, name)))
		if got != expected[name] {
			t.Errorf("if this change is meant, replace the line in expected.txt\nwant %s %s\ngot  %[1]s %[3]s", name, expected[name], got)
		}
	}
}

func TestTheNameOfASavedRunSaysWhetherItFails(t *testing.T) {
	for name, checks := range expectedChecks(t) {
		fails := strings.HasPrefix(checks, string(verdict.Fail))
		mustFail := strings.HasPrefix(name, "classic-") || strings.HasSuffix(name, "-fails")
		if mustFail && !fails || strings.HasSuffix(name, "-excused") && fails {
			t.Errorf("%s: %s", name, checks)
		}
	}
}

// excusedRuns returns the names of the saved runs that are on the lenient side of an excuse.
func excusedRuns(expected map[string]string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(expected)), func(name string) bool { return !strings.HasSuffix(name, "-excused") })
}

// A rule for exits applies only to causes of its kind, so a record without these switches it off.
func TestWithoutAnyRuleForExitsASavedRunChanges(t *testing.T) {
	expected := expectedChecks(t)
	for _, kind := range exits.Kinds() {
		name := fmt.Sprintf("exit-%s-excused", kind)
		r := savedRecord(t, name, func(r *record.Record) {
			r.Ends.Causes = slices.DeleteFunc(r.Ends.Causes, func(c exits.Cause) bool { return c.Kind == kind })
		})

		got := Run(t.Context(), r)
		if checksOf(got) == expected[name] && got.Reason == Run(t.Context(), savedRecord(t, name)).Reason {
			t.Errorf("%s has the same checks and reason without the rule", name)
		}
	}

	undeclared := savedRecord(t, "exit-declared-excused", func(r *record.Record) { r.Ends.Deliberate = nil })
	if Run(t.Context(), undeclared).Verdict != verdict.Fail {
		t.Error("exit-declared-excused does not fail without its declaration")
	}
}

func TestTheLineThatARunPrintsAcceptsItsEnd(t *testing.T) {
	printed := regexp.MustCompile(`add this to x-raftlab: (exits|harmless): '([^']*)'`)
	names := []string{"exit-stuck-excused"}
	for name := range expectedChecks(t) {
		if strings.Contains(name, "undeclared") {
			names = append(names, name)
		}
	}

	for _, name := range names {
		red := Run(t.Context(), savedRecord(t, name))
		line := printed.FindStringSubmatch(red.Reason)
		if line == nil {
			t.Errorf("%s prints no line", name)
			continue
		}
		if line[1] == "exits" && (len(red.Undeclared) == 0 || !strings.HasSuffix(line[0], red.Undeclared[0].Line())) {
			t.Errorf("%s prints %s, but tells a hunt %+v", name, line[0], red.Undeclared)
		}

		got := Run(t.Context(), savedRecord(t, name, func(r *record.Record) {
			if line[1] == "exits" {
				r.Ends.Deliberate = regexp.MustCompile(line[2])
			} else {
				r.Harmless = harmless(t, line[2])
			}
		}))
		if verdictOf(got, checklist.Healed).Verdict != verdict.Pass || verdictOf(got, checklist.Panics).Verdict != verdict.Pass {
			t.Errorf("%s with %s: %s", name, line[0], got.Reason)
		}
	}
}

func TestTheReasonAndTheFirstKeyShowTheViolationOfTheHeadline(t *testing.T) {
	r := Run(t.Context(), savedRecord(t, "classic-figure-8"))
	i := slices.IndexFunc(r.Moments, func(m verdict.Moment) bool { return anomaly.Symptom(m.Kind).Loses() })
	if i < 0 {
		t.Fatalf("no write was lost: %s", r.Reason)
	}

	loss := r.Moments[i]
	first := r.Linearizable.Failing()[0]
	if !first.Example || first.Message != loss.Sentence || !strings.Contains(r.Reason, loss.Key+": "+loss.Sentence) {
		t.Errorf("the headline is about %s: %s\nthe first key is %s: %s\nthe reason is %s", loss.Key, loss.Sentence, first.Key, first.Message, r.Reason)
	}
}
