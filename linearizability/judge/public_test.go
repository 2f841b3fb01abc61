package judge

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/internal/testenv"
	"raftlab/linearizability"
	"raftlab/linearizability/internal/jepsen"
)

// TestPublicHistoriesGetTheVerdictOfTheirSource judges the histories in the directory RAFTLAB_HISTORIES, which has a subdirectory for
// each source. The variable `published` lists public sources. The right verdict is in results.edn, in the names of the
// directories (good and bad, as in Knossos), in the names of the files (-ok and -bad, as in porcupine), at the end of jepsen.log, in
// test.sh of elle-cli, or in the tests of porcupine. Without the variable, the only source is porcupine, from the module cache.
//
// Check out the sources into directories named owner+name, install z3, and run
//
//	RAFTLAB_HISTORIES=DIR go test ./linearizability/judge -run Public -v -timeout 1h
func TestPublicHistoriesGetTheVerdictOfTheirSource(t *testing.T) {
	root := os.Getenv("RAFTLAB_HISTORIES")
	if root == "" {
		root = onlyPorcupine(t)
	}
	table, seen := map[string]map[string]int{}, map[[sha256.Size]byte]bool{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		name := filepath.Base(path)
		recorded := regexp.MustCompile(`^history.*\.(edn|txt|json)$|^jepsen\.log$|^etcd_\d+\.log$|^c\d+-(ok|bad)\.txt$`).MatchString(name)
		listed := regexp.MustCompile(`/(data|histories)/.*\.(edn|json)$`).MatchString(path)
		if err != nil || d.IsDir() || !recorded && !listed {
			return err
		}
		source, _, _ := strings.Cut(strings.TrimPrefix(path, root+"/"), "/")
		text, err := os.ReadFile(path)
		content := sha256.Sum256([]byte(source + string(text)))
		if err != nil || seen[content] { // store/latest repeats another directory
			return err
		}
		seen[content] = true
		want, o := expected(root, path)
		o.Limits = linearizability.Options{Timeout: 10 * time.Minute, KeyTimeout: 10 * time.Minute, MemoryBytes: 2 << 30}
		r, err := File(t.Context(), path, o)
		result, why := "wrong", r.Reason
		switch {
		case err != nil:
			result, why = "refused", err.Error()
		case want == "":
			result, why = "source has no verdict", string(r.Verdict)
		case r.Verdict == linearizability.Undecided:
			result = "unknown"
		case r.Verdict == want:
			result = "right"
		case strings.Contains(path, "/rw-register") && refutes(t, path, r.Verdict):
			result = refuted
		}
		if table[source] == nil {
			table[source] = map[string]int{}
		}
		table[source][result]++
		if !strings.HasPrefix(result, "right") {
			t.Logf("%s: %s, the source says %q: %.300s", strings.TrimPrefix(path, root), result, want, why)
		}
		if result == "wrong" {
			t.Errorf("%s: the verdict is %s", path, r.Verdict)
		}
		return nil
	})
	if err != nil || len(table) == 0 {
		t.Fatalf("%s has %d sources, want at least 1: %v", root, len(table), err)
	}
	for _, source := range slices.Sorted(maps.Keys(table)) {
		t.Log(source, fmt.Sprint(table[source]))
		if err := enoughRight(source, table[source]); err != nil {
			t.Error(err)
		}
	}
}

// onlyPorcupine returns a directory that has the tests of porcupine as its only source.
func onlyPorcupine(t *testing.T) string {
	testenv.Long(t)
	out, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", "github.com/anishathalye/porcupine").Output()
	root := t.TempDir()
	if err == nil {
		err = os.CopyFS(filepath.Join(root, "anishathalye+porcupine"), os.DirFS(strings.TrimSpace(string(out))))
	}
	if err != nil {
		t.Fatalf("the source of porcupine is missing; run go mod download: %v", err)
	}
	return root
}

// published are the results of the public sources at these commits, without files of more than 4 MiB: how many verdicts are right, and how many
// histories stay UNKNOWN or are refused. Those contain no successful read or write, are contradicted only by reads of nil, have
// functions of their own, have a key in a call but not in its result (set_full of elle-cli), or do not say which of several calls
// returns (three files of Howieboss02).
var published = map[string]struct {
	commit           string
	right, undecided int
}{
	"anishathalye+porcupine":    {"55508eb2", 108, 1},
	"jepsen-io+knossos":         {"9b2c79e9", 117, 5},
	"ligurio+elle-cli":          {"0e3fd6ea", 19, 6},
	"jepsen-io+elle":            {"ccdee6fa", 3, 0},
	"jepsen-io+postgres":        {"4b8eea42", 1, 0},
	"jasonqiu98+GRAIL-artifact": {"9172e078", 276, 0},
	"Howieboss02+CS4720_jepsen_linearizability_checking": {"4fd7c092", 17, 7},
	"josehu07+jepsen.demo":                               {"fea5831b", 36, 8},
	"sofastack+sofa-jraft-jepsen":                        {"c360d7f7", 44, 0},
	"SungHoHong2+Jepsen-IO-Experiment":                   {"060e1a82", 36, 2},
	"Doommius+Master_Thesis_Service_Fabric_Jepsen":       {"c0621e67", 2, 0},
	"pankajads+maelstrom_test":                           {"5698ec4d", 3, 0},
}

// enoughRight returns an error if a source has fewer right verdicts or more undecided histories than published. A source that is not
// published must have no undecided history.
func enoughRight(source string, results map[string]int) error {
	want := published[source]
	right, undecided := results["right"]+results[refuted], results["unknown"]+results["refused"]
	if right < want.right || undecided > want.undecided {
		return fmt.Errorf("%s has %d right verdicts and %d undecided histories, want at least %d and at most %d (commit %q)",
			source, right, undecided, want.right, want.undecided, want.commit)
	}
	return nil
}

const refuted = "right, the solver refutes the source"

func TestThePublicHistoriesFailIfRightVerdictsBecomeUndecided(t *testing.T) {
	for _, results := range []map[string]int{{"refused": 3}, {"unknown": 3}, {"source has no verdict": 3}, {"right": 3, "unknown": 1}} {
		if enoughRight("jepsen-io+elle", results) == nil {
			t.Errorf("the results %v are accepted for a source with three right verdicts", results)
		}
	}
}

// refutes reports whether a solver confirms the verdict against the source. Without options, Elle's checker of registers assumes only that the
// initial state precedes all writes (version-graphs in src/elle/rw_register.clj), so it misses most violations.
func refutes(t *testing.T, path string, v linearizability.Verdict) bool {
	h, err := jepsen.ScanFile(path)
	h = h.Expanded()
	if err != nil {
		t.Fatal(err)
	}
	found, err := solverFinds(h)
	if err != nil {
		t.Fatalf("%s: the solver z3 must decide who is right (on Debian: apt install z3): %v", path, err)
	}
	return found == (v == linearizability.Pass)
}

var valid = map[string]linearizability.Verdict{"true": linearizability.Pass, "false": linearizability.Fail, "0": linearizability.Pass, "1": linearizability.Fail}

// expected returns the verdict of the source, and the model that it used if it names one. Without a verdict, the result is empty.
func expected(root, path string) (linearizability.Verdict, Options) {
	dir := filepath.Dir(path)
	if script, err := os.ReadFile(filepath.Join(root, "ligurio+elle-cli", "test.sh")); err == nil && strings.Contains(path, "elle-cli") {
		name := path[strings.Index(path, "histories/"):]
		m := regexp.MustCompile(`run_test (\d) "--model (\S+) .*` + regexp.QuoteMeta(name) + `[ "]`).FindSubmatch(script)
		if m == nil || string(m[2]) == "rw-register" { // for this model, elle-cli looks only for the anomaly G0
			return "", Options{}
		}
		return valid[string(m[1])], Options{Model: string(m[2])}
	}
	var number int
	if _, err := fmt.Sscanf(filepath.Base(path), "etcd_%d.log", &number); err == nil {
		tests, _ := os.ReadFile(filepath.Join(dir, "..", "..", "porcupine_test.go")) // without the file, the source has no verdict
		if m := regexp.MustCompile(fmt.Sprintf(`checkJepsen\(t, %d, (\w+)\)`, number)).FindSubmatch(tests); m != nil {
			return valid[string(m[1])], Options{}
		}
	}
	if results, err := os.ReadFile(filepath.Join(dir, "results.edn")); err == nil {
		if strings.Contains(string(results), "before read started it was already known") { // fast-jepsen has a rule of its own
			return "", Options{}
		}
		for _, pattern := range []string{`:(?:indp-linear|linear|linear-wgl|workload)\s*\{:valid\? (\w+)`, `^\{:valid\? (\w+)`, `:valid\? (\w+)\}?\s*$`} {
			m := regexp.MustCompile(pattern).FindSubmatch(results)
			if m != nil {
				return valid[string(m[1])], Options{}
			}
		}
		return "", Options{}
	}
	if log, err := os.ReadFile(filepath.Join(dir, "jepsen.log")); err == nil && strings.Contains(string(log), "Everything looks good!") {
		return linearizability.Pass, Options{}
	}
	switch {
	case strings.Contains(path, "/good/"), strings.HasSuffix(path, "-ok.txt"):
		return linearizability.Pass, Options{}
	case strings.Contains(path, "/bad/"), strings.HasSuffix(path, "-bad.txt"), strings.Contains(path, "/jepsen-io+elle/"): // Elle keeps only violations
		return linearizability.Fail, Options{}
	}
	return "", Options{}
}
