package judge

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/linearizability"
	"raftlab/linearizability/internal/jepsen"
)

// judgeText writes a file and judges it.
func judgeText(t *testing.T, name, text string, o Options) Result {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	r, err := File(t.Context(), path, o)
	if err != nil {
		t.Fatalf("File returned the error %v for\n%s", err, text)
	}
	return r
}

// exported judges the history that `raftlab export --edn` writes of a text.
func exported(t *testing.T, text string, o Options) Result {
	t.Helper()
	recorded, err := jepsen.Scan(text)
	recorded = recorded.Expanded()
	var b strings.Builder
	if err == nil {
		err = Recorded{Other: recorded}.WriteEDN(&b)
	}
	if err != nil {
		t.Fatal(err)
	}
	return judgeText(t, "exported.edn", b.String(), o)
}

// history writes one call and its completion for each line, such as "0 write 1 ok 1".
func history(lines ...string) string {
	var b strings.Builder
	for _, line := range lines {
		f := strings.Split(line, "|")
		b.WriteString("{:process " + f[0] + ", :type :invoke, :f :" + f[1] + ", :value " + f[2] + "}\n")
		b.WriteString("{:process " + f[0] + ", :type :" + f[3] + ", :f :" + f[1] + ", :value " + f[4] + "}\n")
	}
	return b.String()
}

func TestEachModelPassesACorrectHistoryAndFindsAViolation(t *testing.T) {
	for _, c := range []struct {
		model, name string // the model that the history must show; if `name` is set, the option that the test gives
		correct     []string
		wrong       string // takes the place of the last line
		says        string
	}{
		{"registers", "", []string{"0|write|1|ok|1", "0|cas|[1 2]|ok|[1 2]", "1|read|nil|ok|2"}, "1|read|nil|ok|1", "read (line 5) returned 1"},
		{"registers", "", []string{"0|write|[0 [nil 3]]|ok|[0 [1 3]]", "1|read|[0 [nil nil]]|ok|[0 [1 3]]"}, "1|read|[0 [nil nil]]|ok|[0 [2 3]]", "not together with their versions"},
		{"registers", "", []string{"1|read|nil|ok|0", "0|write|3|ok|3", "1|read|nil|ok|3"}, "1|read|nil|ok|0", "although write 3 (line 3) was acknowledged"},
		{"mutex", "", []string{"0|acquire|nil|ok|nil", "0|release|nil|ok|nil", "1|acquire|nil|ok|nil"}, "1|release|nil|ok|nil", "release (line 5) was acknowledged"},
		{"counter", "", []string{"0|add|1|ok|1", "0|add|5|ok|5", "1|read|nil|ok|6"}, "1|read|nil|ok|5", "give at least 6"},
		{"counter", "", []string{"0|add|5|ok|5", "0|decrement|2|ok|2", "0|add|4|info|4", "1|read|nil|ok|7"}, "1|read|nil|ok|8", "give at most 7"},
		{"bank", "", []string{"0|read|nil|ok|{0 10, 1 90}", "0|transfer|{:from 1, :to 0, :amount 5}|ok|nil", "1|read|nil|ok|{0 15, 1 85}"}, "1|read|nil|ok|{0 15, 1 90}", "the total is 105"},
		{"credit-bank", "credit-bank", []string{"0|read|nil|ok|{0 10, 1 90}", "0|transfer|{:from 0, :to 1, :amount 15}|ok|nil", "1|read|nil|ok|{0 -5, 1 105}"}, "1|read|nil|ok|{0 -5, 1 106}", "the total is 101"},
		{"sets", "", []string{"0|add|1|ok|1", "0|add|2|ok|2", "1|read|nil|ok|#{1 2}"}, "1|read|nil|ok|#{1}", "does not show 2"},
		{"eventual-set", "set-full", []string{"0|add|1|ok|1", "1|read|nil|ok|#{}", "1|read|nil|ok|#{1}"}, "1|read|nil|ok|#{}", "read (line 5) does not show 1"},
		{"lists", "", []string{"0|append|1|ok|1", "0|append|2|ok|2", "1|read|nil|ok|[1 2]"}, "1|read|nil|ok|[2 1]", "1"},
		{"queue", "", []string{"0|enqueue|1|ok|1", "0|enqueue|2|ok|2", "1|dequeue|nil|ok|1", "1|dequeue|nil|ok|2"}, "1|dequeue|nil|ok|1", "twice"},
		{"unordered-queue", "unordered-queue", []string{"0|enqueue|1|ok|1", "0|enqueue|2|ok|2", "1|dequeue|nil|ok|2", "1|drain|nil|ok|[1]"}, "1|drain|nil|ok|[]", "enqueue 1 (line 1) is lost: drain (line 7) showed that the queue was empty"},
		{"at-least-once-queue", "total-queue", []string{"0|enqueue|1|ok|1", "1|dequeue|nil|ok|1", "1|dequeue|nil|ok|1"}, "1|dequeue|nil|ok|2", "which no operation enqueued"},
		{"ids", "", []string{"0|generate|nil|ok|1", "1|generate|nil|ok|2"}, "1|generate|nil|ok|1", "unique"},
	} {
		passes := judgeText(t, "history.edn", history(c.correct...), Options{Model: c.name})
		if passes.Verdict != linearizability.Pass || passes.Model != c.model {
			t.Errorf("%s: the correct history has the verdict %s as %s, want PASS: %s", c.model, passes.Verdict, passes.Model, passes.Reason)
		}
		fails := judgeText(t, "history.edn", history(append(c.correct[:len(c.correct)-1:len(c.correct)-1], c.wrong)...), Options{Model: c.name})
		if fails.Verdict != linearizability.Fail || !strings.Contains(fails.Reason, c.says) || fails.Violation == nil || len(fails.Violation.Operations) == 0 && c.model != "lists" {
			t.Errorf("%s: the wrong history has the verdict %s, the reason %q and the violation %+v, want FAIL with %q", c.model, fails.Verdict, fails.Reason, fails.Violation, c.says)
		}
		for want, text := range map[linearizability.Verdict]string{linearizability.Pass: history(c.correct...), linearizability.Fail: history(append(c.correct[:len(c.correct)-1:len(c.correct)-1], c.wrong)...)} {
			if r := exported(t, text, Options{Model: c.name}); r.Verdict != want || r.Model != c.model {
				t.Errorf("%s: after the export, the verdict is %s as %s, want %s: %s", c.model, r.Verdict, r.Model, want, r.Reason)
			}
		}
	}
}

func TestAHistoryWithoutSuccessfulWritesOrReadsIsUnknownWithItsReason(t *testing.T) {
	for text, want := range map[string]string{
		history("0|write|1|fail|1", "1|read|nil|ok|nil"):    "no write succeeded",
		history("0|add|1|fail|1", "1|read|nil|ok|#{}"):      "no operation made an observable change",
		history("0|add|1|ok|1", "1|read|nil|ok|nil"):        "no operation returned a result",
		history("0|read|nil|ok|{0 10}"):                     "no operation made an observable change",
		history("0|write|1|ok|1"):                           "no operation returned a result",
		history("0|write|1|ok|1", "1|read|nil|ok|1") + "{:": "the history is truncated",
	} {
		if r := judgeText(t, "history.edn", text, Options{}); r.Verdict != linearizability.Undecided || !strings.Contains(r.Reason, want) {
			t.Errorf("the verdict is %s with the reason %q, want UNKNOWN with %q for\n%s", r.Verdict, r.Reason, want, text)
		}
	}
}

func TestTheInitialValueCanBeGiven(t *testing.T) {
	text := history("0|write|3|ok|3", "0|cas|[3 4]|ok|[3 4]", "1|read|nil|ok|0")
	zero := "0"
	late := strings.Replace(text, "{:process 1, :type :invoke, :f :read, :value nil}\n", "", 1)
	late = "{:process 1, :type :invoke, :f :read, :value nil}\n" + late // the read overlaps all writes
	for _, c := range []struct {
		text    string
		initial *string
		want    linearizability.Verdict
	}{{text, &zero, linearizability.Fail}, {late, &zero, linearizability.Pass}, {late, nil, linearizability.Pass}} {
		r := judgeText(t, "history.edn", c.text, Options{Initial: c.initial})
		if r.Verdict != c.want || r.Initial != nil && *r.Initial != "0" || r.InitialGuessed == (c.initial != nil) {
			t.Errorf("the result is %+v, want %s with the initial value 0", r, c.want)
		}
	}
}

// Knossos accepts every read of nil, but in most histories nil means that the register was empty.
func TestAReadOfNilProvesAViolationOnlyIfNilMeansEmpty(t *testing.T) {
	text := history("0|write|1|ok|1", "1|read|nil|ok|nil", "1|read|nil|ok|1")
	null := "nil"
	for _, c := range []struct {
		text    string
		initial *string
		want    linearizability.Verdict
	}{
		{text, nil, linearizability.Undecided},
		{text, &null, linearizability.Fail},
		{strings.Replace(text, ":ok, :f :read, :value nil", ":ok, :f :read, :value nil, :absent true", 1), nil, linearizability.Fail},
		{text + history("0|write|2|ok|2", "1|read|nil|ok|1"), nil, linearizability.Fail},
	} {
		if r := judgeText(t, "history.edn", c.text, Options{Initial: c.initial}); r.Verdict != c.want {
			t.Errorf("the verdict is %s, want %s: %s\n%s", r.Verdict, c.want, r.Reason, c.text)
		}
	}
}

func TestLostWritesAndStaleReadsAreToldApart(t *testing.T) {
	stale := []string{"0|write|1|ok|1", "0|write|2|ok|2", "1|read|nil|ok|1", "2|read|nil|ok|2"}
	for name, c := range map[string]struct {
		lines []string
		want  map[linearizability.Pattern]int
	}{
		"stale": {stale, map[linearizability.Pattern]int{linearizability.StaleRead: 1}},
		"lost":  {[]string{"0|write|1|ok|1", "0|write|2|ok|2", "1|read|nil|ok|1", "2|read|nil|ok|1"}, map[linearizability.Pattern]int{linearizability.LostWrite: 1}},
		"both": {append(stale[:4:4], "0|write|3|ok|3", "1|read|nil|ok|2", "2|read|nil|ok|2"),
			map[linearizability.Pattern]int{linearizability.StaleRead: 1, linearizability.LostWrite: 1}},
	} {
		if r := judgeText(t, "history.edn", history(c.lines...), Options{}); !maps.Equal(r.Violations, c.want) {
			t.Errorf("%s: the violations are %v, want %v: %s", name, r.Violations, c.want, r.Reason)
		}
	}
}

func TestAViolationOfTheStrictModelNamesTheWeakerOneThatHolds(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{history("0|enqueue|1|ok|1", "0|enqueue|2|ok|2", "1|dequeue|nil|ok|2", "1|dequeue|nil|ok|1"), "--model unordered-queue"},
		{history("0|add|1|ok|1", "1|read|nil|ok|#{}", "1|read|nil|ok|#{1}"), "--model eventual-set"},
	} {
		if r := judgeText(t, "history.edn", c.text, Options{}); r.Verdict != linearizability.Fail || !strings.Contains(r.Reason, c.want) {
			t.Errorf("the verdict is %s with the reason %q, want FAIL with %q for\n%s", r.Verdict, r.Reason, c.want, c.text)
		}
	}
}
