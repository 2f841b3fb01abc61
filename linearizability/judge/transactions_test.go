package judge

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/linearizability"
	"raftlab/linearizability/internal/jepsen"
)

// skew is a history in which a reader sees one of two appends of the same transaction.
var skew = map[string]string{
	"history.edn": `{:type :invoke, :process 0, :f :txn, :value [[:append :x 1] [:append :y 1]]}
{:type :invoke, :process 1, :f :txn, :value [[:r :x nil] [:r :y nil]]}
{:type :ok, :process 0, :f :txn, :value [[:append :x 1] [:append :y 1]]}
{:type :ok, :process 1, :f :txn, :value [[:r :x [1]] [:r :y []]]}
`,
	"history.json": `[{"type":"invoke","process":0,"f":"txn","value":[["append","x",1],["append","y",1]]},
{"type":"invoke","process":1,"f":"txn","value":[["r","x",null],["r","y",null]]},
{"type":"ok","process":0,"f":"txn","value":[["append","x",1],["append","y",1]]},
{"type":"ok","process":1,"f":"txn","value":[["r","x",[1]],["r","y",null]]}]`,
}

func TestTransactionsAreJudgedByTheLevelThatTheCallerNames(t *testing.T) {
	for name, text := range skew {
		for level, want := range map[string]linearizability.Verdict{"": linearizability.Fail, "snapshot-isolation": linearizability.Fail, "read-committed": linearizability.Pass, "READ COMMITTED": linearizability.Pass} {
			r := judgeText(t, name, text, Options{Level: level})
			if r.Verdict != want || r.Holds.Plain != "read-committed" {
				t.Errorf("%s, level %q: the verdict is %s, not %s: %+v", name, level, r.Verdict, want, r)
			}
		}
	}
}

func TestEachAnomalyIsNamedOnceWhateverTheLevel(t *testing.T) {
	const staleAndSkewed = `{:type :invoke, :process 0, :f :txn, :value [[:append :x 1]]}
{:type :ok, :process 0, :f :txn, :value [[:append :x 1]]}
{:type :invoke, :process 1, :f :txn, :value [[:r :x nil]]}
{:type :ok, :process 1, :f :txn, :value [[:r :x []]]}
{:type :invoke, :process 0, :f :txn, :value [[:r :a nil] [:append :b 1]]}
{:type :invoke, :process 1, :f :txn, :value [[:r :b nil] [:append :a 1]]}
{:type :ok, :process 0, :f :txn, :value [[:r :a []] [:append :b 1]]}
{:type :ok, :process 1, :f :txn, :value [[:r :b []] [:append :a 1]]}`
	for _, level := range []string{"", "serializable", "snapshot-isolation"} {
		r := judgeText(t, "history.edn", staleAndSkewed, Options{Level: level})
		said := r.Reason + "\n" + strings.Join(r.Lines(), "\n")
		for _, anomaly := range []string{"stale read (", "write skew ("} {
			if n := strings.Count(said, anomaly); n != 1 {
				t.Errorf("level %q: the output names %q %d times:\n%s", level, anomaly, n, said)
			}
		}
	}
}

func TestJSONNamesTheAnomaliesAndLevelsOfTransactions(t *testing.T) {
	text, err := json.Marshal(judgeText(t, "history.edn", skew["history.edn"], Options{}))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`"verdict":"FAIL"`, `"anomalies":["G-single"],"breaks":["consistent-view"],"holds":{"plain":"read-committed","session":"read-committed","realtime":"read-committed"}`,
		`"cycle":[[1,"rw","y",0],[0,"wr","x",1]]`,
	} {
		if !strings.Contains(string(text), want) {
			t.Errorf("the result lacks %s: %s", want, text)
		}
	}
}

func TestTransactionsWithoutReadsDoNotPass(t *testing.T) {
	r := judgeText(t, "history.edn", `{:type :invoke, :process 0, :f :txn, :value [[:append :x 1]]}
{:type :ok, :process 0, :f :txn, :value [[:append :x 1]]}`, Options{})
	if r.Verdict != linearizability.Undecided || r.Holds.Plain != "serializable" {
		t.Errorf("the verdict is %+v, but the history contains nothing that could break a level", r)
	}
}

func TestTransactionsThatCannotBeJudgedGetAnErrorWithTheCause(t *testing.T) {
	for cause, value := range map[string]string{
		"a register cannot be emptied": `[[:w x nil]]`,
		"the operation [:cas x 1]":     `[[:cas x 1]]`,
		"must have three parts":        `[[:append x]]`,
		"must be a list of operations": `5`,
		"both write 1 to key x":        `[[:append x 1] [:append x 1]]`,
		"as a list and as a register":  `[[:append x 1] [:w x 2]]`,
	} {
		path := filepath.Join(t.TempDir(), "history.edn")
		text := `{:type :invoke, :process 0, :f :txn, :value ` + value + `}` + "\n" + `{:type :ok, :process 0, :f :txn, :value ` + value + `}`
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := File(t.Context(), path, Options{}); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%s: the error is %v, but must contain %q", value, err, cause)
		}
	}
}

func TestACommittedTransactionMustHaveTheOperationsOfItsCall(t *testing.T) {
	const call = `{:type :invoke, :process 0, :f :txn, :value [[:append x 1] [:r x nil]]}`
	for done, want := range map[string]string{
		"[[:append x 1] [:r x [1]]]": "",
		"[[:append x 2] [:r x [2]]]": "the transaction was called with [[:append x 1] [:r x nil]], but returned with [[:append x 2] [:r x [2]]] in line 2",
		"[[:append x 1]]":            "the transaction was called with",
	} {
		recorded, err := jepsen.Scan(call + "\n{:type :ok, :process 0, :f :txn, :value " + done + "}")
		recorded = recorded.Expanded()
		if err == nil {
			_, err = Recorded{Other: recorded}.Judge(t.Context(), Options{})
		}
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("the completion %s gives the error %v, want %q", done, err, want)
		}
	}
}

func TestTheLevelOfABankDecidesAboutOldReads(t *testing.T) {
	ok := linearizability.Result{Outcome: linearizability.OK}
	h := linearizability.History{Operations: []linearizability.Operation{
		{ID: 1, Kind: "transfer", Key: "b", Value: `{"from":0,"to":1,"amount":5}`, Call: 1, Return: 2, Result: ok},
		{ID: 2, Process: 1, Kind: "read", Key: "b", Call: 3, Return: 4, Result: ok},
	}}
	h.Operations[1].Got = linearizability.Value("[100,100,100,100,100]")
	for level, want := range map[string]linearizability.Verdict{"": linearizability.Fail, "serializable": linearizability.Pass, "read-committed": ""} {
		if r, err := History(t.Context(), h, Options{Level: level}); r.Verdict != want || (err != nil) != (want == "") {
			t.Errorf("level %q: the verdict is %q with the error %v, want %q", level, r.Verdict, err, want)
		}
	}
}

func TestALevelNeedsTransactions(t *testing.T) {
	path := filepath.Join(t.TempDir(), "history.edn")
	if err := os.WriteFile(path, []byte(history("0|write|1|ok|1", "1|read|nil|ok|1")), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := File(t.Context(), path, Options{Level: "serializable"}); err == nil || !strings.Contains(err.Error(), "no transactions") {
		t.Errorf("the error is %v, but the level would have no effect", err)
	}
}

func TestTransactionsAreExportedForElle(t *testing.T) {
	path := filepath.Join(t.TempDir(), "history.json")
	if err := os.WriteFile(path, []byte(skew["history.json"]), 0o600); err != nil {
		t.Fatal(err)
	}
	h, err := Options{}.Read(path)
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	if err := h.WriteEDN(&b); err != nil || !strings.Contains(b.String(), `:type :ok, :f :txn, :value [[:r "x" [1]] [:r "y" nil]]`) {
		t.Errorf("the export is %v\n%s", err, b.String())
	}
}

func TestAWholeNumberIsTheSameInEachSpelling(t *testing.T) {
	for read, want := range map[string]string{
		`[:r 1.0 nil] [:r 2 [5]]`:     "read skew",
		`[:r 1 [5.0]] [:r 2N [5N]]`:   "",
		`[:r 1 [5.5]] [:r 2 [5]]`:     "garbage-read",
		`[:r 1 ["5.0"]] [:r 2 ["5"]]`: "garbage-read",
	} {
		r := judgeText(t, "history.edn", `{:type :invoke, :process 0, :f :txn, :value [[:append 1 5] [:append 2 5]]}
{:type :invoke, :process 1, :f :txn, :value [[:r 1 nil] [:r 2 nil]]}
{:type :ok, :process 0, :f :txn, :value [[:append 1 5.0] [:append 2 5]]}
{:type :ok, :process 1, :f :txn, :value [`+read+`]}`, Options{})
		if !strings.HasPrefix(r.Reason, want) || (want == "") != (r.Verdict == linearizability.Pass) {
			t.Errorf("%s: the verdict is %s (%s), want the reason %q", read, r.Verdict, r.Reason, want)
		}
	}
}

func TestAReadMayLeaveOutItsNil(t *testing.T) {
	appends := history("0|txn|[[:append :x 1]]|ok|[[:append :x 1]]", "0|txn|[[:append :x 2]]|ok|[[:append :x 2]]")
	read := func(end string) string { return appends + history("0|txn|[[:r :x]]|"+end) }
	ask(t, map[string]question{
		"correct":          {read("ok|[[:r :x [1 2]]]"), Options{}, "PASS", ""},
		"stale":            {read("ok|[[:r :x [1]]]"), Options{}, "FAIL", ""},
		"a short result":   {read("ok|[[:r :x]]"), Options{}, "FAIL", ""},
		"an unknown end":   {read("ok|[[:r :x [1 2]]]") + history("1|txn|[[:r :x]]|info|[[:r :x]]"), Options{}, "PASS", ""},
		"another key":      {read("ok|[[:r :y [1 2]]]"), Options{}, "REFUSED", "must repeat"},
		"another function": {strings.ReplaceAll(read("ok|[[:r :x [1 2]]]"), ":txn", ":apply"), Options{}, "PASS", ""},
	})
}

func TestAnEmptyListOfOperationsBreaksNoLevelAndDoesNotPass(t *testing.T) {
	r := judgeText(t, "history.json", "[ ]\n", Options{})
	if r.Verdict != linearizability.Undecided || len(r.Breaks) != 0 || r.Holds.RealTime != "serializable" || !strings.Contains(r.Reason, "no operation") {
		t.Errorf("the result is %+v", r)
	}
	if lines := r.Lines(); len(lines) != 0 {
		t.Errorf("the output is %q, although the history shows nothing", lines)
	}
}
