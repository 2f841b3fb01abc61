package exits

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"
)

// cause lasts from 10 s to 20 s.
func cause(kind Kind) Cause {
	return Cause{Kind: kind, Node: "n1", From: 10 * time.Second, To: 20 * time.Second, Code: 143}
}

// verdicts judges exits of n1 such as "12s:1 30s:0", with their times and codes, after a trip through JSON.
func verdicts(t *testing.T, r Record, line, exits string) string {
	t.Helper()
	for text := range strings.FieldsSeq(exits) {
		e := Exit{Node: "n1", Line: line}
		_, err := fmt.Sscanf(text, "%ds:%d", &e.At, &e.Code)
		if err != nil {
			t.Fatal(err)
		}
		e.At *= time.Second
		r.Exits = append(r.Exits, e)
	}

	var read Record
	stored, _ := json.Marshal(r)
	err := json.Unmarshal(stored, &read)
	if err != nil {
		t.Fatal(err)
	}

	var words []string
	for _, j := range read.Judge() {
		words = append(words, string(j.Verdict))
	}
	return strings.Join(words, " ")
}

func TestEachCauseExplainsItsExitAndNoneJustBeyondIt(t *testing.T) {
	for _, c := range []struct {
		kind        Kind
		exits, want string
	}{
		{AnyFault, "12s:0 13s:1", "crashed crashed"},
		{Kill, "12s:137 13s:1 30s:137", "injected crashed signalled"},
		{Stuck, "12s:137 13s:137", "killed signalled"},
		{Stop, "12s:0 13s:0", "injected crashed"},
		{Stop, "12s:143", "injected"},
		{Stop, "12s:2", "injected"},
		{Stop, "12s:1", "crashed"},
		{Stop, "12s:139", "crashed"},
		{DiskError, "9s:1 12s:134 13s:1", "crashed excused crashed"},
		{DiskError, "12s:139", "crashed"},
		{DiskError, "60s:1", "crashed"},
		{DiskError, "60s:139", "crashed"},
		{NoRoom, "12s:1 13s:1 21s:1 22s:1", "excused excused excused crashed"},
		{NoRoom, "60s:1", "crashed"},
		{Starting, "12s:139 13s:1", "crashed crashed"},
		{HeldSync, "12s:1", "crashed"},
		{NoMemory, "12s:1 21s:1", "excused crashed"},
		{Damage, "12s:2 13s:2 21s:2", "excused excused crashed"},
		{OldBuild, "12s:1", "crashed"},
		{Removal, "12s:0 13s:1", "crashed crashed"},
		{Joining, "12s:1", "crashed"},
	} {
		got := verdicts(t, Record{Causes: []Cause{cause(c.kind)}}, "bye", c.exits)
		if got != c.want {
			t.Errorf("%s, then %s: got %s, want %s", c.kind, c.exits, got, c.want)
		}
	}
}

func TestADeclarationOfAnOccasionCoversNoExitBeyondIt(t *testing.T) {
	for _, c := range []struct {
		kind        Kind
		exits, want string
	}{
		{HeldSync, "12s:1 13s:1", "declared crashed"},
		{HeldSync, "26s:1", "crashed"},
		{OldBuild, "12s:1 13s:139 21s:1", "declared crashed crashed"},
		{Removal, "12s:0 13s:1 21s:0 22s:0", "declared declared declared crashed"},
		{Removal, "26s:1 60s:0 70s:0", "crashed declared crashed"},
		{Removal, "12s:139", "crashed"},
		{Starting, "12s:1 13s:1 14s:1 15s:1 16s:1 21s:1", "declared declared declared declared declared crashed"},
	} {
		r := Record{Causes: []Cause{cause(c.kind)}}
		r.Deliberate = regexp.MustCompile("^" + string(c.kind) + ",")
		if got := verdicts(t, r, "bye", c.exits); got != c.want {
			t.Errorf("%s, then %s: got %s, want %s", c.kind, c.exits, got, c.want)
		}
	}
}

func TestALateExitMustNameItsDiskError(t *testing.T) {
	got := verdicts(t, Record{Causes: []Cause{cause(DiskError)}}, "sync: input/output error", "60s:1 61s:1")
	if got != "excused crashed" {
		t.Error(got)
	}
}

func TestANodeThatWaitsForAHeldFsyncIsNotBlamedForItsKill(t *testing.T) {
	got := verdicts(t, Record{Causes: []Cause{cause(Stuck), cause(HeldSync)}}, "bye", "12s:137")
	if got != "injected" {
		t.Error(got)
	}
}

func TestThePatternOfAnExitFitsAnotherNodeAndTimeButNoOtherReason(t *testing.T) {
	exit := func(line string) Judged { return Judged{Exit: Exit{Code: 1, Line: line}, Cause: cause(Removal)} }
	pattern := regexp.MustCompile(exit("2027/01/05 09:00:01 n2 (id 0x7f) was removed [term 3]").Pattern())

	if !exit("2027/02/11 10:30:59 n13 (id 0xa1) was removed [term 41]").matches(pattern) || exit("n2 has no log").matches(pattern) {
		t.Error(pattern)
	}
}

func TestTheLineKeepsThePresentDeclaration(t *testing.T) {
	if got := Line("exits", regexp.MustCompile("gone$"), "can't"); got != "exits: 'gone$$|can''t'" {
		t.Error(got)
	}
}

func TestACauseExcusesNoOtherNode(t *testing.T) {
	other := cause(DiskError)
	other.Node = "n2"

	got := verdicts(t, Record{Causes: []Cause{other}}, "bye", "12s:0")
	if got != "crashed" {
		t.Error(got)
	}
}

func TestADiskErrorEndsWithTheProcessThatTheLabKills(t *testing.T) {
	got := verdicts(t, Record{Causes: []Cause{cause(DiskError), cause(Kill)}}, "bye", "12s:137 13s:1")
	if got != "injected crashed" {
		t.Error(got)
	}
}

func TestOnlyARemovalMeetsAProcessThatBeganAfterItsEnd(t *testing.T) {
	kill := Cause{Kind: Kill, Node: "n1", From: 30 * time.Second, To: 31 * time.Second}
	for kind, want := range map[Kind]string{NoRoom: "injected crashed", Removal: "injected declared"} {
		r := Record{Causes: []Cause{cause(kind), kill}}
		r.Expected = regexp.MustCompile("no space")
		got := verdicts(t, r, "no space left on device", "30s:137 60s:0")
		if got != want {
			t.Errorf("%s: got %s, want %s", kind, got, want)
		}
	}
}

func TestADeclaredExitMayRepeatUntilANewcomerIsAdded(t *testing.T) {
	r := Record{Causes: []Cause{cause(Joining)}}
	r.Deliberate = regexp.MustCompile("no members")

	got := verdicts(t, r, "no members", "15s:1 16s:1 17s:1 18s:1 19s:1 21s:1 22s:1 23s:1 24s:1 25s:1")
	if got != strings.Repeat("declared ", 9)+"crashed" {
		t.Error(got)
	}
}

func TestOnlyANewcomerMayFailToJoin(t *testing.T) {
	got := verdicts(t, Record{Causes: []Cause{cause(Joining)}}, "failed to join n2", "12s:1 30s:1")
	if got != "excused crashed" {
		t.Error(got)
	}
}

func TestADeclarationCoversItsWordsButNoLoopWithoutAFault(t *testing.T) {
	r := Record{Causes: []Cause{cause(AnyFault)}}
	r.Deliberate = regexp.MustCompile(`^isolated|^code 7:`)

	const four = "declared declared declared declared "
	for _, c := range []struct{ line, exits, want string }{
		{"no entry", "1s:1 2s:7", "crashed declared"},
		{"no entry", "1s:143", "signalled"},
		{"isolated", "1s:143 2s:143 3s:143 4s:143 5s:143", four + "crashed"},
		{"isolated", "11s:1 12s:1 13s:1 14s:1 15s:1", four + "declared"},
		{"isolated", "21s:1 22s:1 23s:1 24s:1 25s:1", four + "crashed"},
		{"isolated", "21s:1 22s:1 23s:1 24s:1 35s:1", four + "declared"},
	} {
		got := verdicts(t, r, c.line, c.exits)
		if got != c.want {
			t.Errorf("%q at %s: got %s, want %s", c.line, c.exits, got, c.want)
		}
	}
}

func TestAnExpectedExitStillNeedsACause(t *testing.T) {
	r := Record{Causes: []Cause{cause(Damage)}}
	r.Expected = regexp.MustCompile("damaged")

	got := verdicts(t, r, "the log is damaged", "12s:1 21s:1")
	if got != "declared crashed" {
		t.Error(got)
	}
}

func TestAnEvictionHidesNoCrash(t *testing.T) {
	for code, want := range map[int]Verdict{0: Injected, 137: Injected, 143: Injected, 2: Crashed} {
		r := Record{Exits: []Exit{{Node: "n1", Code: code, Evicted: true}}}
		got := r.Judge()[0].Verdict
		if got != want {
			t.Errorf("code %d: got %s, want %s", code, got, want)
		}
	}
}

func TestAPatternForAllExitsIsRefused(t *testing.T) {
	for _, pattern := range []string{".*", "isolated|", "("} {
		_, err := Compile(pattern)
		if err == nil {
			t.Errorf("%q is accepted", pattern)
		}
	}
}

func TestADeclarationDoesNotHideANodeThatLogsItsLineAndHangs(t *testing.T) {
	r := Record{Causes: []Cause{cause(Stuck)}}
	r.Deliberate = regexp.MustCompile("no space")

	got := verdicts(t, r, "no space", "12s:137")
	if got != "killed" {
		t.Error(got)
	}

	r.Exits = []Exit{{Node: "n1", At: 12 * time.Second, Code: 137, Line: "no space"}}
	r.Causes[0].Why = "had no space"
	if r.Judge()[0].IsAccepted {
		t.Error("the kill is accepted")
	}
}

func TestAKillOfAllNodesExplainsNoneAtANodeThatItSpares(t *testing.T) {
	for spared, want := range map[string]string{"n1": "signalled", "n2": "injected"} {
		kill := Cause{Kind: Kill, To: time.Minute, Spares: []string{spared}}
		got := verdicts(t, Record{Causes: []Cause{kill}}, "bye", "12s:137")
		if got != want {
			t.Errorf("%s is spared: got %s, want %s", spared, got, want)
		}
	}
}

func TestACleanExitAfterASignalFromOutsideIsNoCrash(t *testing.T) {
	const asked = "another program had sent it SIGTERM"
	for _, c := range []struct {
		exit Exit
		want Verdict
	}{
		{Exit{Asked: asked}, Signalled},
		{Exit{Asked: asked, Code: 1}, Signalled},
		{Exit{Asked: asked, Code: 1, Reports: []string{"KeyError: 7"}}, Crashed},
		{Exit{Asked: asked, Code: 2}, Crashed},
		{Exit{}, Crashed},
	} {
		r := Record{Exits: []Exit{c.exit}}
		if got := r.Judge()[0]; got.Verdict != c.want {
			t.Errorf("%+v is %s, want %s: %s", c.exit, got.Verdict, c.want, got)
		}
	}
}

func TestANodeThatEndsItselfWithTheCodeOfASignalHasCrashed(t *testing.T) {
	for own, want := range map[bool]Verdict{true: Crashed, false: Signalled} {
		r := Record{Exits: []Exit{{Node: "n1", At: time.Second, Code: 137, Own: own}}}
		if got := r.Judge()[0].Verdict; got != want {
			t.Errorf("with Own %t, got %s", own, got)
		}
	}
}

func TestAFailedJoinExcusesNoSegmentationFault(t *testing.T) {
	for _, kind := range []Kind{Starting, Joining} {
		got := verdicts(t, Record{Causes: []Cause{cause(kind)}}, "failed to join n2, trying again", "12s:1 13s:139")
		if got != "excused crashed" {
			t.Errorf("%s: %s", kind, got)
		}
	}
}
