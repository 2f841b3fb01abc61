package judge

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"raftlab/internal/testenv"
	"raftlab/linearizability"
	"raftlab/linearizability/internal/jepsen"
)

// step is an event in all its spellings. The value is JSON, which is also EDN if the colons are removed.
type step struct {
	process     int
	kind, f     string
	value, fail string
}

// objects are the states and functions that the random histories use. Each function returns the next state and the value of the
// completion.
var objects = map[string]func(r *rand.Rand, state []string, n int) (f, call string, apply func([]string) ([]string, string)){
	"registers": func(r *rand.Rand, _ []string, n int) (string, string, func([]string) ([]string, string)) {
		if r.IntN(2) == 0 {
			return "read", "null", func(s []string) ([]string, string) { return s, cmp.Or(strings.Join(s, ""), "0") }
		}
		return "write", fmt.Sprint(n), func([]string) ([]string, string) { return []string{fmt.Sprint(n)}, fmt.Sprint(n) }
	},
	"sets": func(r *rand.Rand, _ []string, n int) (string, string, func([]string) ([]string, string)) {
		if r.IntN(2) == 0 {
			return "read", "null", func(s []string) ([]string, string) { return s, "[" + strings.Join(s, ", ") + "]" }
		}
		return "add", fmt.Sprint(n), func(s []string) ([]string, string) { return append(slices.Clone(s), fmt.Sprint(n)), fmt.Sprint(n) }
	},
	"counter": func(r *rand.Rand, _ []string, _ int) (string, string, func([]string) ([]string, string)) {
		if r.IntN(2) == 0 {
			return "read", "null", func(s []string) ([]string, string) { return s, fmt.Sprint(len(s)) }
		}
		return "add", "1", func(s []string) ([]string, string) { return append(slices.Clone(s), ""), "1" }
	},
	"queue": func(r *rand.Rand, _ []string, n int) (string, string, func([]string) ([]string, string)) {
		if r.IntN(2) == 0 {
			return "dequeue", "null", func(s []string) ([]string, string) {
				if len(s) == 0 {
					return s, "null"
				}
				return s[1:], s[0]
			}
		}
		return "enqueue", fmt.Sprint(n), func(s []string) ([]string, string) { return append(slices.Clone(s), fmt.Sprint(n)), fmt.Sprint(n) }
	},
}

// record lets four processes call an object. Operations take effect when they return. If stale is true, some of them see an old state.
func record(object string, seed uint64, stale bool) []step {
	r := rand.New(rand.NewPCG(seed, 5))
	var steps []step
	var state, old []string
	open := map[int]func(){}
	name := 0
	var processes [4]int
	for n := 1; n <= 120; n++ {
		p := r.IntN(len(processes))
		if finish := open[p]; finish != nil {
			finish()
			delete(open, p)
			continue
		}
		if processes[p] == 0 {
			name++
			processes[p] = name
		}
		f, call, apply := objects[object](r, state, n)
		id := processes[p]
		steps = append(steps, step{process: id, kind: "invoke", f: f, value: call})
		open[p] = func() {
			before := state
			if stale && r.IntN(8) == 0 {
				before = old
			}
			switch r.IntN(15) {
			case 0:
				steps = append(steps, step{id, "fail", f, call, "unavailable"})
			case 1:
				state, _ = apply(state)
				steps = append(steps, step{id, "info", f, call, "timeout"})
				processes[p] = 0
			default:
				old = state
				next, value := apply(before)
				state = next
				steps = append(steps, step{process: id, kind: "ok", f: f, value: value})
			}
		}
	}
	return steps
}

func edn(s step) string {
	text := fmt.Sprintf("{:process %d, :type :%s, :f :%s, :value %s", s.process, s.kind, s.f, strings.ReplaceAll(s.value, "null", "nil"))
	if s.fail != "" {
		text += ", :error :" + s.fail
	}
	return text + "}"
}

func asJSON(s step) string {
	text := fmt.Sprintf(`{"process":%d,"type":%q,"f":%q,"value":%s`, s.process, s.kind, s.f, s.value)
	if s.fail != "" {
		text += fmt.Sprintf(`,"error":%q`, s.fail)
	}
	return text + "}"
}

func logLine(s step) string {
	text := fmt.Sprintf("%d\t:%s\t:%s\t%s", s.process, s.kind, s.f, strings.ReplaceAll(s.value, "null", "nil"))
	if s.fail != "" {
		text += "\t:" + s.fail
	}
	return text
}

// spellings returns the history in each format.
func spellings(t *testing.T, steps []step) map[string]string {
	lines := func(write func(step) string, before, between string) string {
		var b strings.Builder
		for i, s := range steps {
			if i > 0 {
				b.WriteString(between)
			}
			b.WriteString(before + write(s))
		}
		return b.String()
	}
	all := map[string]string{
		"history.edn":   lines(edn, "", "\n"),
		"vector.edn":    "; a comment\n[" + lines(edn, "#jepsen.history.Op", " ") + "]",
		"history.jsonl": lines(asJSON, "", "\n") + "\n\n",
		"history.json":  "[" + lines(asJSON, "", ",\n") + ",]",
		"history.txt":   lines(logLine, "", "\n"),
		"old.log":       lines(logLine, "INFO  jepsen.util - ", "\n"),
		"jepsen.log":    lines(logLine, "2025-06-23 13:09:52,409{GMT}\tINFO\t[jepsen worker 0] jepsen.util: ", "\r\n"),
	}
	recorded, err := jepsen.Scan(all["history.edn"])
	recorded = recorded.Expanded()
	if err != nil {
		t.Fatal(err)
	}
	h, err := linearizability.FromJepsen(recorded)
	if err != nil {
		t.Fatal(err)
	}
	all["raftlab.jsonl"] = own(t, h.Operations)
	var exported strings.Builder
	if err := linearizability.WriteEDN(&exported, h.Operations, "", nil); err != nil {
		t.Fatal(err)
	}
	all["exported.edn"] = exported.String()
	return all
}

// own writes operations in the format of linearizability.Recorder.
func own(t *testing.T, ops []linearizability.Operation) string {
	type line struct {
		at   int64
		text []byte
	}
	var lines []line
	add := func(at int64, fields map[string]any) {
		text, err := json.Marshal(fields)
		if err != nil {
			t.Fatal(err)
		}
		lines = append(lines, line{at, text})
	}
	for _, op := range ops {
		call := map[string]any{"type": "invoke", "id": op.ID, "process": op.Process, "kind": op.Kind, "key": op.Key, "value": op.Value, "call_ns": op.Call}
		add(int64(op.Call), call)
		if op.Return == 0 {
			continue
		}
		result := map[string]any{"type": "return", "id": op.ID, "process": op.Process, "return_ns": op.Return, "outcome": op.Outcome}
		if op.Got != nil {
			result["got"] = *op.Got
		}
		add(int64(op.Return), result)
	}
	slices.SortStableFunc(lines, func(a, b line) int { return cmp.Compare(a.at, b.at) })
	b := bytes.NewBufferString(`{"type":"history","version":3}` + "\n")
	for _, l := range lines {
		b.Write(append(l.text, '\n'))
	}
	return b.String()
}

func TestAHistoryHasOneVerdictInAllFormats(t *testing.T) {
	testenv.Long(t)
	for name := range objects {
		verdicts := map[linearizability.Verdict]int{}
		for seed := range uint64(14) {
			steps := record(name, seed, seed%2 == 1)
			files := spellings(t, steps)
			want := judgeText(t, "history.edn", files["history.edn"], Options{})
			verdicts[want.Verdict]++
			for file, text := range files {
				var o Options
				if name == "counter" && file == "raftlab.jsonl" { // only Jepsen's formats imply its bounds
					o.Model = name
				}
				if got := judgeText(t, file, text, o); got.Verdict != want.Verdict || got.Model != name || got.Counts != want.Counts {
					t.Fatalf("%s, seed %d: %s has the verdict %s as %s (%s), but history.edn has %s (%s):\n%s",
						name, seed, file, got.Verdict, got.Model, got.Reason, want.Verdict, want.Reason, text)
				}
			}
		}
		if verdicts[linearizability.Pass] < 3 || verdicts[linearizability.Fail] < 3 {
			t.Errorf("%s: the histories have the verdicts %v; the test needs at least 3 of PASS and of FAIL", name, verdicts)
		}
	}
}
