package virtual

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// This file finds the code of raft/ and node/ that the suite doesn't reach.

const (
	unreachedList = "testdata/unreached.txt"
	cloneRoot     = "../../../.."
)

var (
	// profileBlock matches a line of a profile: its file, its place, its number of statements, and how often it ran.
	profileBlock = regexp.MustCompile(`(?m)^raftlab/((?:raft|node)/\S+\.go):(\S+) (\d+) (\d+)$`)
	// uncounted matches the command line and the code that only serves tests.
	uncounted = regexp.MustCompile(`/(cmd|sim|rafttest|modelcheck|nodetest|testca|bench)/|^node/internal/(lab|audit)/|/audit\.go$`)
)

// statements counts those of one file, or of all.
type statements struct{ all, unreached int }

func (s statements) isMostlyUnreached() bool { return 2*s.unreached > s.all }

func (s statements) String() string {
	return fmt.Sprintf("%d of %d statements unreached", s.unreached, s.all)
}

// coverage has the statements of each file.
type coverage map[string]statements

// coverageOf merges the profiles of the nodes in a directory of runs with the counters of the lab itself.
func coverageOf(t *testing.T, runs string) coverage {
	ofLab := filepath.Join(t.TempDir(), "lab.txt")
	said, err := exec.CommandContext(t.Context(), "go", "tool", "covdata", "textfmt", "-i", runs+"/coverage", "-o", ofLab).CombinedOutput()
	if err != nil {
		t.Fatalf("go tool covdata: %v: %s", err, said)
	}

	ofNodes, inLab := filesOf(t, runs+"/*/coverage.txt"), filesOf(t, ofLab)
	if ofNodes == "" || inLab == "" {
		t.Fatalf("%s has %d bytes of coverage of the nodes, and %d of the lab", runs, len(ofNodes), len(inLab))
	}
	return mergeProfiles(ofNodes + inLab)
}

func mergeProfiles(profiles string) coverage {
	type block struct {
		file, place string
		statements  int
	}
	reached := map[block]bool{}
	for line := range strings.Lines(profiles) {
		m := profileBlock.FindStringSubmatch(line)
		if m != nil {
			count, _ := strconv.Atoi(m[3])
			b := block{m[1], m[2], count}
			reached[b] = reached[b] || m[4] != "0"
		}
	}

	files := coverage{}
	for b, isReached := range reached {
		if uncounted.MatchString(b.file) {
			continue
		}
		s := files[b.file]
		s.all += b.statements
		if !isReached {
			s.unreached += b.statements
		}
		files[b.file] = s
	}
	return files
}

// summary has the share of all statements, and the files where a new row would gain most.
func (c coverage) summary() string {
	var total statements
	for _, s := range c {
		total.all += s.all
		total.unreached += s.unreached
	}
	text := fmt.Sprintf("the suite executes %.1f %% of raft/ and node/: %v\n", 100-100*float64(total.unreached)/float64(total.all), total)

	names := slices.SortedFunc(maps.Keys(c), func(a, b string) int { return cmp.Or(c[b].unreached-c[a].unreached, cmp.Compare(a, b)) })
	for _, name := range names[:min(len(names), 15)] {
		text += fmt.Sprintf("%s: %v\n", name, c[name])
	}
	return text
}

// problems compares the coverage with the content of unreachedList.
func (c coverage) problems(list string, exists func(dir, test string) bool) (problems []string) {
	listed := map[string]bool{}
	for line := range strings.Lines(list) {
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(line, "#") {
			continue
		}

		file := fields[0]
		listed[file] = true
		switch {
		case len(fields) != 3:
			problems = append(problems, fmt.Sprintf("%s: its line in %s must be FILE DIRECTORY TEST", file, unreachedList))
		case !c[file].isMostlyUnreached():
			problems = append(problems, fmt.Sprintf("%s: %v; remove it from %s", file, c[file], unreachedList))
		case !exists(fields[1], fields[2]):
			problems = append(problems, fmt.Sprintf("%s: %s has no test %s; correct %s", file, fields[1], fields[2], unreachedList))
		}
	}

	for _, file := range slices.Sorted(maps.Keys(c)) {
		if c[file].isMostlyUnreached() && !listed[file] {
			problems = append(problems, fmt.Sprintf("%s: %v; reach them from a row, or name the test that does in %s", file, c[file], unreachedList))
		}
	}
	return problems
}

func testExists(dir, test string) bool {
	names, _ := filepath.Glob(filepath.Join(cloneRoot, dir, "*_test.go"))
	return slices.ContainsFunc(names, func(name string) bool {
		source, err := os.ReadFile(name)
		return err == nil && strings.Contains(string(source), "\nfunc "+test+"(t *testing.T)")
	})
}

func TestAMostlyUnreachedFileNeedsAnExistingTest(t *testing.T) {
	files := mergeProfiles(`mode: set
raftlab/node/half.go:1.1,2.1 3 0
raftlab/node/half.go:3.1,4.1 3 0
raftlab/raft/less.go:1.1,2.1 2 1
raftlab/raft/less.go:3.1,4.1 3 0
raftlab/node/sim/support.go:1.1,2.1 9 0
mode: set
raftlab/node/half.go:1.1,2.1 3 1
raftlab/node/half.go:3.1,4.1 3 0
`)
	const excuse = "raft/less.go chaos/internal/e2e/virtual TestAMostlyUnreachedFileNeedsAnExistingTest\n"

	for list, want := range map[string]string{
		excuse:                             "",
		"# a comment\n":                    "raft/less.go: 3 of 5 statements unreached; reach",
		"raft/less.go raft TestMissing":    "has no test TestMissing",
		"raft/less.go":                     "must be FILE DIRECTORY TEST",
		excuse + "node/half.go node TestX": "node/half.go: 3 of 6 statements unreached; remove it",
	} {
		got := files.problems(list, testExists)
		if len(got) != min(len(want), 1) || !strings.Contains(strings.Join(got, ""), want) {
			t.Errorf("with the list %q, the problems are %q, want %q", list, got, want)
		}
	}
}
