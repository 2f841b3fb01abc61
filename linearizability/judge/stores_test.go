package judge

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"raftlab/linearizability"
)

func TestAStoreDirectoryAnswersWhatItsHistoryLeavesOpen(t *testing.T) {
	zero := history("0|read|[0 nil]|ok|[0 0]", "1|write|[0 1]|ok|[0 1]", "0|read|[0 nil]|ok|[0 1]")
	counter := history("0|add|4|ok|4", "1|read|nil|ok|0", "1|read|nil|ok|4")
	set := history("0|add|4|ok|4", "1|read|nil|ok|#{}", "1|read|nil|ok|#{4}")
	old := history("0|txn|[[:append 0 1]]|ok|[[:append 0 1]]", "1|txn|[[:r 0 nil]]|ok|[[:r 0 nil]]", "1|txn|[[:r 0 nil]]|ok|[[:r 0 [1]]]")
	const failed, passed = `{:stats {:valid? true}, :note "{", :valid? false}`,
		`{:stats {:valid? false}, :workload {:valid? true}, :valid? false}`
	for name, c := range map[string]struct {
		command, results string
		question
	}{
		"keys begin absent":   {"-w lin-kv --bin a", "", question{zero, Options{}, "FAIL", "Maelstrom's workload lin-kv"}},
		"the long option":     {`--bin "a -w echo" --workload=lin-kv`, "", question{zero, Options{}, "FAIL", ""}},
		"an option wins":      {"-w lin-kv --bin a", failed, question{zero, Options{Initial: new("0")}, "PASS", "says that the test failed"}},
		"another test":        {"-w lin-kv", "", question{zero, Options{}, "PASS", ""}},
		"a disputed guess":    {"", failed, question{zero, Options{}, "UNKNOWN", "say how it began with --initial"}},
		"a confirmed guess":   {"", passed, question{zero, Options{}, "PASS", ""}},
		"a disputed point":    {"", failed, question{history("0|write|4|ok|4", "0|read|nil|ok|4.0"), Options{}, "UNKNOWN", "in line 4"}},
		"an eventual counter": {"-w g-counter --bin a", "", question{counter, Options{}, "PASS", ""}},
		"a stricter model":    {"-w g-counter --bin a", "", question{counter, Options{Model: "counter"}, "FAIL", ""}},
		"a counter from 5": {"-w pn-counter --bin a", "", question{history("1|read|nil|ok|5", "0|add|1|ok|1", "1|read|nil|ok|6"),
			Options{}, "FAIL", ""}},
		"an eventual set":  {"-w g-set --bin a", "", question{set, Options{}, "PASS", ""}},
		"a disputed model": {"", passed, question{set, Options{}, "UNKNOWN", "PASS with --model eventual-set"}},
		"a level":          {"--consistency-models read-committed", "", question{old, Options{}, "PASS", "names the level read-committed"}},
		"two levels":       {"--consistency-models serializable,strict-serializable", "", question{old, Options{}, "FAIL", ""}},
		"an unknown level": {"--consistency-models causal", "", question{old, Options{}, "UNKNOWN", "choose one with --level"}},
		"a given level":    {"--consistency-models serializable", "", question{old, Options{Level: strictest}, "FAIL", ""}},
		"no model":         {"-w kafka --bin a", "", question{old, Options{}, "REFUSED", "no model for Maelstrom's workload kafka"}},
	} {
		dir := t.TempDir()
		log := "2026-01-01 10:00:00,000{GMT}\tINFO\t[jepsen test runner] jepsen.core: Command line:\nlein run test " + c.command + "\n"
		for file, text := range map[string]string{"history.edn": c.text, "jepsen.log": log, "results.edn": c.results} {
			if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		for _, path := range []string{dir, filepath.Join(dir, "history.edn")} {
			r, err := File(t.Context(), path, c.options)
			verdict, says := string(r.Verdict), fmt.Sprint(r.Reason, r.Checks)
			if err != nil {
				verdict, says = "REFUSED", err.Error()
			}
			if verdict != c.verdict || !strings.Contains(says, c.says) {
				t.Errorf("%s: the answer for %s is %s with %q, want %s with %q", name, path, verdict, says, c.verdict, c.says)
			}
		}
	}
	log := "INFO jepsen.core - Command line:\nlein run test --bin a -w lin-kv\n" + logged("0", "read", "0") + logged("0", "write", "1")
	ask(t, map[string]question{"a log alone": {log, Options{}, "FAIL", "lin-kv"}})
}

func TestAStaleReadIsNoViolationIfTheFileMarksFinalReads(t *testing.T) {
	final := func(outcome, value string) string {
		return history("1|read|nil, :final? true|" + outcome + "|" + value + ", :final? true")
	}
	counter, set := history("0|add|4|ok|4", "1|read|nil|ok|0"), history("0|add|4|ok|4", "1|read|nil|ok|#{}")
	ask(t, map[string]question{
		"a counter, timed out": {counter + final("info", "nil"), Options{}, "UNKNOWN", "UNKNOWN with --model g-counter"},
		"a counter, lost":      {counter + final("ok", "0"), Options{}, "FAIL", "also violates model g-counter"},
		"a set":                {set + final("ok", "#{4}"), Options{}, "UNKNOWN", "PASS with --model eventual-set"},
		"a set, failed":        {set + final("fail", "nil"), Options{}, "UNKNOWN", "UNKNOWN with --model eventual-set"},
		"an eventual set":      {set + final("info", "nil"), Options{Model: "eventual-set"}, "UNKNOWN", "no final read succeeded"},
		"a set, lost":          {set + final("ok", "#{}"), Options{}, "FAIL", ""},
	})
}

func TestTheListOfADrainMustHaveTheOrderOfTheQueue(t *testing.T) {
	three := history("0|enqueue|1|ok|1", "0|enqueue|2|ok|2", "0|enqueue|3|ok|3")
	drain := func(result string) string { return history("0|drain|nil|ok|" + result) }
	ask(t, map[string]question{
		"in order":   {three + drain("[1 2 3]"), Options{}, "PASS", ""},
		"swapped":    {three + drain("[1 3 2]"), Options{Model: "queue"}, "FAIL", "the order is wrong"},
		"no promise": {three + drain("[3 1 2]"), Options{Model: "unordered-queue"}, "PASS", ""},
		"a set":      {three + drain("#{3 1 2}"), Options{}, "PASS", ""},
		"two drains": {three + drain("[1 2 3]") + history("0|enqueue|4|ok|4", "0|enqueue|5|ok|5") + drain("[5 4]"), Options{}, "FAIL", ""},
		"too late":   {history("0|enqueue|1|info|1", "1|enqueue|2|ok|2") + history("1|drain|nil|ok|[2 1]"), Options{}, "PASS", ""},
	})
}

func TestEachAdviceLeadsToAVerdictOrNamesTheCause(t *testing.T) {
	nils := history("0|write|1|ok|1", "0|read|nil|ok|nil", "0|read|nil|ok|1")
	echo, good := history("0|echo|1|ok|1"), history("0|write|1|ok|1", "1|read|nil|ok|1")
	ask(t, map[string]question{
		"reads of nil":     {nils, Options{}, "UNKNOWN", "PASS with --assume nil-is-unknown, and FAIL with --assume nil-is-empty"},
		"nil is unknown":   {nils, Options{Assume: "nil-is-unknown"}, "PASS", ""},
		"nil is empty":     {nils, Options{Assume: "nil-is-empty"}, "FAIL", ""},
		"nothing is known": {echo, Options{}, "REFUSED", "no model for this workload"},
		"nothing is left":  {echo, Options{Ignore: "echo"}, "REFUSED", "only the ignored functions"},
		"two functions":    {good + echo + history("0|ping|1|ok|1"), Options{}, "REFUSED", ":echo, :ping is not known"},
		"an early end":     {"INFO jepsen.core - Running test:\n", Options{}, "REFUSED", "the test has recorded no operation"},
		"quotes":           {history("0|write|4|ok|4", `1|read|nil|ok|"4"`), Options{}, "UNKNOWN", "lines 4 and 1"},
	})
}

// crowded returns 200 correct operations of 50 clients on one register, and the first value that it had.
func crowded(seed uint64) (text string, first int) {
	type call struct {
		function, value string
		done            bool
	}
	r, state, open := rand.New(rand.NewPCG(seed, 3)), "nil", map[int]*call{}
	for calls := 0; calls < 200 || len(open) > 0; {
		p := r.IntN(50)
		switch c := open[p]; {
		case c == nil && calls < 200:
			calls++
			open[p] = []*call{{"write", fmt.Sprint(calls), false}, {"read", "nil", false}}[r.IntN(2)]
			text += fmt.Sprintf("{:process %d, :type :invoke, :f :%s, :value %s}\n", p, open[p].function, open[p].value)
		case c == nil:
		case c.done:
			text += fmt.Sprintf("{:process %d, :type :ok, :f :%s, :value %s}\n", p, c.function, c.value)
			delete(open, p)
		case c.function == "read":
			c.value, c.done = state, true
		default:
			state, c.done = c.value, true
			if first == 0 {
				fmt.Sscan(state, &first)
			}
		}
	}
	return text, first
}

// A search allocates memory at each step, so the memory measures its work on each machine alike.
func TestADoubtAboutTheInitialValueNeedsNoLongSearch(t *testing.T) {
	for seed := range uint64(3) {
		text, first := crowded(seed)
		text += history("0|write|-1|ok|-1", fmt.Sprint("0|read|nil|ok|", first))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		verdict, says := answer(t, text, Options{Limits: linearizability.Options{MemoryBytes: 128 << 20}})
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; verdict != "FAIL" || used > 64<<20 {
			t.Errorf("seed %d: the verdict %s has needed %d bytes, want FAIL with at most 64 MiB: %s", seed, verdict, used, says)
		}
	}
}
