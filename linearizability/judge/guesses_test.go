package judge

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"raftlab/internal/history/advice"
	"raftlab/linearizability"
)

// answer returns the verdict or REFUSED, and all that the user would read.
func answer(t *testing.T, text string, o Options) (verdict, says string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "history")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	r, err := File(t.Context(), path, o)
	if err != nil {
		return "REFUSED", withAdvice(err)
	}
	return string(r.Verdict), fmt.Sprint(r.Reason, r.Checks)
}

func withAdvice(err error) string {
	refusal, found := errors.AsType[*advice.Refusal](err)
	if !found {
		return err.Error()
	}
	return err.Error() + "\n" + strings.Join(refusal.Lines(), "\n")
}

type question struct {
	text          string
	options       Options
	verdict, says string
}

func ask(t *testing.T, questions map[string]question) {
	t.Helper()
	for name, q := range questions {
		if verdict, says := answer(t, q.text, q.options); verdict != q.verdict || !strings.Contains(says, q.says) {
			t.Errorf("%s: the answer is %s with %q, want %s with %q", name, verdict, says, q.verdict, q.says)
		}
	}
}

// timed gives the lines of a history their times.
func timed(text string, times ...any) string {
	for _, at := range times {
		text = strings.Replace(text, "{:process", fmt.Sprintf("{:time %v, :process", at), 1)
	}
	return text
}

func TestNoVerdictRestsOnAnOrderThatTheTimesDoNotShow(t *testing.T) {
	old := history("0|write|1|ok|1", "0|write|2|ok|2", "1|read|nil|ok|1")
	lists := history("0|txn|[[:append 0 1]]|ok|[[:append 0 1]]", "0|txn|[[:append 0 2]]|ok|[[:append 0 2]]", "1|txn|[[:r 0 nil]]|ok|[[:r 0 [1]]]")
	overlap := timed(old, 10, 20, 800, 840, 820, 860)
	indexed := overlap
	for i := range 6 {
		indexed = strings.Replace(indexed, "{:time", fmt.Sprintf("{:index %d, :time", i), 1)
	}
	const sort = "sort the operations by their time"
	ask(t, map[string]question{
		"overlap":        {overlap, Options{}, "REFUSED", sort},
		"with indexes":   {indexed, Options{}, "REFUSED", "line 5 comes after line 4, but has an earlier time"},
		"transactions":   {timed(lists, 10, 20, 800, 840, 820, 860), Options{}, "REFUSED", sort},
		"by times":       {overlap, Options{Assume: "time-order"}, "PASS", ""},
		"by lines":       {overlap, Options{Assume: "line-order"}, "FAIL", ""},
		"both":           {overlap, Options{Assume: "line-order,time-order"}, "REFUSED", "contradict"},
		"misspelt":       {overlap, Options{Assume: "times"}, "REFUSED", "use one of time-order"},
		"equal times":    {timed(old, 10, 20, 800, 840, 840, 860), Options{}, "UNKNOWN", "PASS with --assume time-order"},
		"wrong in both":  {timed(history("0|write|1|ok|1", "0|write|2|ok|2", "1|read|nil|ok|1", "2|read|nil|ok|2"), 10, 20, 30, 40, 800, 840, 820, 860), Options{}, "FAIL", ""},
		"wrong by times": {timed(history("0|write|1|ok|1", "1|read|nil|ok|1", "0|write|2|ok|2"), 10, 20, 850, 860, 820, 840), Options{}, "REFUSED", sort},
		"seconds":        {timed(old, "1797957300", "1797957300.25", "1797957300.5", "1797957300.75", "1797957300.875", "1797957301"), Options{}, "FAIL", "125 ms before"},
	})
}

// The histories are correct by construction: a map executes each operation.
func TestNilInACasMeansThatTheKeyIsAbsent(t *testing.T) {
	absent := Options{Initial: linearizability.Value("nil")}
	values := []string{"nil", "1", `"nil"`}
	for seed := range uint64(60) {
		r := rand.New(rand.NewPCG(seed, 1))
		lines, holds := []string{"0|cas|[nil 1]|ok|[nil 1]"}, "1"
		for range 6 {
			next := values[r.IntN(3)]
			switch r.IntN(3) {
			case 0:
				lines, holds = append(lines, fmt.Sprintf("0|cas|[%s %s]|ok|[%[1]s %[2]s]", holds, next)), next
			case 1:
				lines, holds = append(lines, fmt.Sprintf("0|write|%s|ok|%[1]s", next)), next
			default:
				lines = append(lines, "1|read|nil|ok|"+holds)
			}
		}
		other := values[(slices.Index(values, holds)+1+r.IntN(2))%3]
		wrong := history(append(lines, fmt.Sprintf("1|cas|[%s 2]|ok|[%[1]s 2]", other))...)
		ask(t, map[string]question{
			fmt.Sprint("correct, seed ", seed): {history(lines...), Options{}, "PASS", ""},
			fmt.Sprint("wrong, seed ", seed):   {wrong, absent, "FAIL", ""},
		})
	}
	ask(t, map[string]question{
		"only cas, with keys": {history("0|cas|[7 [nil 1]]|ok|[7 [nil 1]]", "0|cas|[8 [nil 1]]|ok|[8 [nil 1]]"), Options{}, "PASS", ""},
		"only cas, twice":     {history("0|cas|[nil 1]|ok|[nil 1]", "0|cas|[nil 2]|ok|[nil 2]"), Options{}, "FAIL", ""},
	})
}

func TestNoVerdictRestsOnAGuessedInitialValue(t *testing.T) {
	first := func(value string) string { return history("1|read|nil|ok|"+value, "0|write|3|ok|3", "1|read|nil|ok|3") }
	ask(t, map[string]question{
		"0":                   {first("0"), Options{}, "PASS", "initial value 0"},
		"3":                   {first("3"), Options{}, "UNKNOWN", "PASS with --initial 3, and FAIL with --initial nil"},
		"given":               {first("3"), Options{Initial: linearizability.Value("3")}, "PASS", ""},
		"empty":               {first("3"), Options{Initial: linearizability.Value("nil")}, "FAIL", ""},
		"text":                {first(`"new"`), Options{}, "UNKNOWN", "--initial new"},
		"failed cas":          {history("0|cas|[1 5]|fail|[1 5]") + first("5"), Options{}, "UNKNOWN", "--initial 5"},
		"failed write":        {history("0|write|0|fail|0") + first("0"), Options{}, "UNKNOWN", "PASS with --initial 0"},
		"only a failed write": {history("0|write|3|fail|3", "1|read|nil|ok|3"), Options{}, "FAIL", ""},
		"absent keys":         {history("0|read|nil|fail|nil, :error [:key-does-not-exist]") + first("0"), Options{}, "UNKNOWN", "--initial 0"},
		"two values":          {history("1|read|nil|ok|0") + first("5"), Options{}, "FAIL", ""},
		"counter":             {history("1|read|nil|ok|5", "0|add|1|ok|1", "1|read|nil|ok|6"), Options{}, "UNKNOWN", "PASS with --initial 5, and FAIL with --initial 0"},
	})
}

func TestKeysInAnotherFormAreNeverMergedSilently(t *testing.T) {
	tuples := []string{"0|write|[4 1]|ok|[4 1]", "0|write|[5 2]|ok|[5 2]"}
	const form = "[key value]"
	ask(t, map[string]question{
		"a map":            {history("0|write|{:k 4 :v 1}|ok|nil", "0|write|{:k 5 :v 2}|ok|nil", "1|read|{:k 4}|ok|{:k 4 :v 1}"), Options{}, "REFUSED", form},
		"a plain result":   {history(append(tuples, "1|read|[4 nil]|ok|1")...), Options{}, "REFUSED", "line 5: "},
		"one odd line":     {history(append(tuples, "1|read|[4 nil]|ok|[4 1]", "1|read|nil|fail|nil")...), Options{}, "REFUSED", "line 7: "},
		"the key as value": {history(append(tuples, "1|read|4|ok|[4 1]", "1|read|5|ok|[5 2]")...), Options{}, "REFUSED", form},
		"reads without":    {history(append(tuples, "1|read|nil|ok|[4 1]")...), Options{}, "UNKNOWN", "PASS with --assume keys-in-values"},
		"one register":     {history(append(tuples, "1|read|nil|ok|[4 1]")...), Options{Assume: "one-register"}, "FAIL", ""},
		"pairs as values":  {history(append(tuples, "1|read|nil|ok|[5 2]")...), Options{}, "PASS", ""},
		"some have :key":   {history("0|write|1, :key 4|ok|1", "1|read|nil|ok|1"), Options{}, "REFUSED", "line 3: the operation has no :key"},
		"another :key":     {history("0|write|1, :key 4|ok|1, :key 5"), Options{}, "REFUSED", "returned with the key 5"},
		"a late :key":      {history("0|write|1|ok|1, :key 4", "0|write|2|ok|2, :key 5", "1|read|nil|ok|1, :key 4"), Options{}, "PASS", ""},
	})
}

func TestAllModelsHaveOneRuleForTheSpellingOfNumbers(t *testing.T) {
	for model, text := range map[string]string{
		"register": history("0|write|4|ok|4", "1|read|nil|ok|X"),
		"nested":   history("0|write|[4 4 4]|ok|[4 4 4]", "1|read|nil|ok|[4 X 4]"),
		"set":      history("0|add|4|ok|4", "1|read|nil|ok|#{X}"),
		"queue":    history("0|enqueue|4|ok|4", "1|dequeue|nil|ok|X"),
		"txn":      history("0|txn|[[:append 0 4]]|ok|[[:append 0 4]]", "1|txn|[[:r 0 nil]]|ok|[[:r 0 [X]]]"),
	} {
		quoted := strings.ReplaceAll(text, "X", `"4"`)
		ask(t, map[string]question{
			model + " with a point": {strings.ReplaceAll(text, "X", "4.0"), Options{}, "PASS", "4.0 counts as 4"},
			model + " in quotes":    {quoted, Options{}, "UNKNOWN", "FAIL with --assume exact-numbers"},
			model + ", loose":       {quoted, Options{Assume: "loose-numbers"}, "PASS", ""},
			model + ", exact":       {quoted, Options{Assume: "exact-numbers"}, "FAIL", ""},
		})
	}
	ask(t, map[string]question{"ids": {history(`0|generate|nil|ok|"4"`, "0|generate|nil|ok|4"), Options{}, "UNKNOWN", "PASS with --assume exact-numbers"}})
}

func TestAnObjectThatIsReadAsNilMayBeLost(t *testing.T) {
	for model, text := range map[string]string{
		"set":     history("0|add|1|ok|1", "1|read|nil|ok|#{1}"),
		"list":    history("0|append|1|ok|1", "1|read|nil|ok|[1]"),
		"counter": history("0|add|1|ok|1", "1|read|nil|ok|1"),
		"bank":    history("1|read|nil|ok|{0 10, 1 90}", "0|transfer|{:from 1, :to 0, :amount 5}|ok|nil", "1|read|nil|ok|{0 15, 1 85}"),
	} {
		text += history("1|read|nil|ok|nil")
		ask(t, map[string]question{
			model:               {text, Options{}, "UNKNOWN", "FAIL with --assume nil-is-empty"},
			model + ", empty":   {text, Options{Assume: "nil-is-empty"}, "FAIL", ""},
			model + ", unknown": {text, Options{Assume: "nil-is-unknown"}, "PASS", ""},
		})
	}
	ask(t, map[string]question{"before the first add": {history("1|read|nil|ok|nil", "0|add|1|ok|1", "1|read|nil|ok|#{1}"), Options{}, "PASS", ""}})
}

func TestNothingInAFileIsDroppedSilently(t *testing.T) {
	good := history("0|write|1|ok|1", "1|read|nil|ok|1")
	stray := good + "{:process 2, :type :info, :f :write, :value 2}\n"
	ask(t, map[string]question{
		"a stray":                  {stray, Options{}, "PASS", "complete no call: 1, the first in line 5"},
		"a stray that was read":    {stray + history("1|read|nil|ok|2"), Options{}, "UNKNOWN", "--assume strays-failed"},
		"a stray that had failed":  {stray + history("1|read|nil|ok|2"), Options{Assume: "strays-failed"}, "FAIL", ""},
		"an unknown function":      {good + history("0|refresh|nil|ok|nil"), Options{}, "REFUSED", ":refresh is not known; if it changes nothing, leave it out with --ignore FUNCTION"},
		"an ignored function":      {good + history("0|refresh|nil|ok|nil"), Options{Ignore: "refresh"}, "PASS", "calls of refresh: 1"},
		"a misspelt function":      {good, Options{Ignore: "refresh"}, "REFUSED", "no call of the function refresh"},
		"a named process in a log": {logged("0", "write", "1") + logged("0", "read", "1") + logged("c1", "read", "2"), Options{}, "FAIL", ""},
	})
}

func logged(process, f, value string) string {
	return fmt.Sprintf("INFO jepsen.util - %s\t:invoke\t:%s\t%s\nINFO jepsen.util - %[1]s\t:ok\t:%[2]s\t%[3]s\n", process, f, value)
}

func TestALogHasOneTestInUTF8(t *testing.T) {
	const begin, end, foreign = "INFO jepsen.core - Running test:\n", "INFO jepsen.core - Run complete, writing\n", "é \x81\xfe"
	test := logged("0", "write", "1") + logged("0", "read", "1")
	ask(t, map[string]question{
		"one test":          {begin + test + end, Options{}, "PASS", ""},
		"two tests":         {begin + test + begin + test, Options{}, "REFUSED", "split the log at line 6"},
		"without the start": {test + end + test, Options{}, "REFUSED", "second test"},
		"a stack trace":     {test + "IOException: " + foreign + "\n", Options{}, "REFUSED", "line 5 has the byte 0x81"},
		"a value":           {test + logged("0", "write", `"`+foreign+`"`), Options{}, "REFUSED", "line 5 has the byte 0x81"},
		"EDN":               {history(`0|write|"` + foreign + `"|ok|nil`), Options{}, "REFUSED", "not valid UTF-8"},
	})
}

func TestTheTotalOfABankIsNotGuessedFromAReadAfterATransfer(t *testing.T) {
	start, late := history("1|read|nil|ok|{0 10, 1 85}"), history("0|transfer|{:from 1, :to 0, :amount 5}|ok|nil", "1|read|nil|ok|{0 15, 1 80}")
	ask(t, map[string]question{
		"guessed":           {late, Options{}, "UNKNOWN", "PASS with --initial 95"},
		"right":             {late, Options{Initial: linearizability.Value("95")}, "PASS", "95 in 1 read }"},
		"wrong":             {late, Options{Initial: linearizability.Value("100")}, "FAIL", "must be 100"},
		"read at the start": {start + late, Options{}, "PASS", ""},
		"two totals":        {late + history("1|read|nil|ok|{0 15, 1 85}"), Options{}, "FAIL", ""},
	})
}

func TestTransactionsDoNotPassWithoutAReadAfterAWrite(t *testing.T) {
	txn := func(steps string) string { return history("0|txn|" + steps + "|ok|" + steps) }
	const none = "no read came after a write"
	ask(t, map[string]question{
		"before":       {txn("[[:r 0 nil]]") + txn("[[:append 0 1]]"), Options{}, "UNKNOWN", none},
		"another key":  {txn("[[:append 0 1]]") + txn("[[:r 1 nil]]"), Options{}, "UNKNOWN", none},
		"own list":     {txn("[[:append 0 1] [:r 0 [1]]]"), Options{}, "UNKNOWN", none},
		"own register": {txn("[[:w 0 1]]") + txn("[[:w 0 2] [:r 0 2]]"), Options{}, "UNKNOWN", none},
		"after":        {txn("[[:append 0 1]]") + txn("[[:append 0 2] [:r 0 [1 2]]]"), Options{}, "PASS", ""},
		"an old read":  {txn("[[:w 0 1]]") + txn("[[:r 0 nil]]"), Options{Level: "serializable"}, "PASS", ""},
	})
}

func TestABooleanIsNotItsNameInQuotes(t *testing.T) {
	for _, text := range []string{history("0|write|W|ok|W", "1|read|nil|ok|R"), history("0|add|W|ok|W", "1|read|nil|ok|#{R}"),
		history("0|txn|[[:w 0 W]]|ok|[[:w 0 W]]", "1|txn|[[:r 0 nil]]|ok|[[:r 0 R]]")} {
		with := func(w, r string) string { return strings.NewReplacer("W", w, "R", r).Replace(text) }
		ask(t, map[string]question{
			text + "mixed":    {with("true", `"true"`), Options{}, "FAIL", ""},
			text + "strings":  {with(`"false"`, `"false"`), Options{}, "PASS", ""},
			text + "booleans": {with("true", "true"), Options{}, "PASS", ""},
		})
	}
}
