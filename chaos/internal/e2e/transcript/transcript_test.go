package transcript

import (
	"strings"
	"testing"
)

const output = `run     default
compiling raftd; later runs only recompile what changed
   3.1s  fault #1 partition leader: n4
   4.0s  leader n3 term 3
  15.0s  fault #2 kill follower: n2
  16.0s  fault #3 pause follower: n1
title   A new title.
events  0.001 s  n1 is the leader
        0.095 s  n1 acknowledges a put
FAIL    linearizable
`

func TestRenewKeepsTheChosenPassagesWithTodaysWords(t *testing.T) {
	for shown, want := range map[string]string{
		"run     old\n...\n": "run     default\n...\n",
		"...\nFAIL    old\n": "...\nFAIL    linearizable\n",
		"...\n":              "...\n",
		"...\nrun  x\n...\n": "run     default\n...\n",

		"...\nevents  2 s  n5 is the leader\n...\nFAIL    a\n": "...\nevents  0.001 s  n1 is the leader\n...\nFAIL    linearizable\n",

		"...\n   1.0s  fault #9 kill follower: n5\n...\n": "...\n  15.0s  fault #2 kill follower: n2\n...\n",

		"...\n   1.0s  fault a\n   2.0s  fault b\n...\ntitle   Old.\nevents  one\n...\n": `...
   3.1s  fault #1 partition leader: n4
   4.0s  leader n3 term 3
  15.0s  fault #2 kill follower: n2
...
title   A new title.
events  0.001 s  n1 is the leader
        0.095 s  n1 acknowledges a put
...
`,
	} {
		if got, err := Renew(shown, output); got != want || err != nil {
			t.Errorf("for\n%sgot the error %v and\n%swant\n%s", shown, err, got, want)
		}
	}
}

func TestAPageThatOmitsNothingGetsTheWholeOutput(t *testing.T) {
	if got, err := Renew("", "a warning\n"); got != "a warning\n" || err != nil {
		t.Errorf("got %q and the error %v", got, err)
	}
}

func TestRenewFailsIfAPassageIsGone(t *testing.T) {
	for _, shown := range []string{"...\nPASS    all\n...\n", "...\ntitle   a\ncause   b\n...\n", "...\nFAIL    a\n...\ntitle   b\n"} {
		if got, err := Renew(shown, output); err == nil {
			t.Errorf("for\n%sgot\n%s", shown, got)
		}
	}
}

func TestOnlyFiguresAndSpacingMayDiffer(t *testing.T) {
	const shown = "  9.5s  n1 has hash ef7262400b4e3955 after 1,277 writes in 1.2ms"
	if !Alike(shown, "1m12s  n4 has hash 00a1b2c3d4e5f607\n after 98 writes in 800µs") {
		t.Error("other figures count as a difference")
	}
	if Alike(shown, "  9.5s  n1 has hash ef7262400b4e3955 after 1,277 reads in 1.2ms") {
		t.Error("another word does not count as a difference")
	}
}

const (
	lostUpdate = "    add_test.go:13: want PASS, got FAIL: counter: read (#7 at n2) returned 94, but the acknowledged additions give at least 96"
	shownTest  = "...\n" + lostUpdate + ", as if add 2 (#6 at n3) were missing; violations: 169\n...\n"
)

// failedTest returns the output of a `go test` that fails with this line.
func failedTest(line string) string {
	return "--- FAIL: TestAdd (40.12s)\n    chaostest.go:249: leader n1\n" + line + "\n        report: /tmp/report.html\nFAIL\n"
}

func TestAFailureOfGoTestIsRenewedWithoutTheLogAroundIt(t *testing.T) {
	if got, err := Renew(shownTest, failedTest(lostUpdate)); got != "...\n"+lostUpdate+"\n...\n" || err != nil {
		t.Errorf("got the error %v and\n%s", err, got)
	}
}

func TestAnotherVerdictDoesNotRenewAFailureOfGoTest(t *testing.T) {
	if got, err := Renew(shownTest, failedTest("    add_test.go:13: want PASS, got UNKNOWN: too few operations")); err == nil {
		t.Errorf("got\n%s", got)
	}
}

func TestOnlyTheClausesOfAWrongCountThatDependOnTimingMayDiffer(t *testing.T) {
	for line, want := range map[string]bool{
		lostUpdate:                     true,
		lostUpdate + "; violations: 2": true,
		lostUpdate + " · log order: a": true,
		lostUpdate + ", as if add 2 (#6 at n3, served by n1) were missing": true,

		strings.Replace(lostUpdate, "n2", "n2, served by n1", 1): true,
		strings.Replace(lostUpdate, "at least", "at most", 1):    false,
		strings.Replace(lostUpdate, "counter", "progress", 1):    false,
	} {
		if Alike(shownTest, "...\n"+line+"\n...\n") != want {
			t.Errorf("want alike = %t for\n%s", want, line)
		}
	}
}
