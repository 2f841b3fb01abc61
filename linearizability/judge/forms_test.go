package judge

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// storedKey is a key of the store whose histories this test writes. An absent key is the zero value.
type storedKey struct {
	value   string
	version int
}

type request struct {
	f, key, value string // f is get, put, cas, delete or put-if
	expected      storedKey
}

// response has all that the store can tell. Each form records a part of it.
type response struct {
	isLost        bool
	found, isDone bool
	previous      string
	version       int
}

func (s storedKey) execute(in request) (storedKey, response) {
	out := response{found: s.version > 0, previous: s.value}
	out.isDone = (in.f != "cas" || s.value == in.expected.value) && (in.f != "put-if" || s.version == in.expected.version)
	switch {
	case in.f == "delete":
		s = storedKey{}
	case in.f != "get" && out.isDone:
		s = storedKey{in.value, s.version + 1}
	}
	out.version = s.version
	return s, out
}

type object = map[string]any

// form is a way to record an operation, without its client and its times.
type form struct {
	functions string
	record    func(request, response) object
}

func either[T any](condition bool, yes, no T) T {
	if condition {
		return yes
	}
	return no
}

// flat returns a record with the given fields of the reply, or with an error.
func flat(in request, out response, byFunction map[string]object) object {
	record := object{"op": strings.TrimSuffix(in.f, "-if"), "key": in.key, "value": in.value}
	if in.f == "cas" {
		record["expected"] = in.expected.value
	}
	maps.Copy(record, either(out.isLost, object{"error": "i/o timeout"}, byFunction[in.f]))
	return record
}

var forms = map[string]form{
	"statuses": {"get put cas delete", func(in request, out response) object {
		found := either(out.found, "ok", "not_found")
		return flat(in, out, map[string]object{
			"get": {"value": out.previous, "status": either(out.previous != "", "ok", "not_found")}, "put": {"status": "applied"},
			"cas": {"status": either(out.isDone, "ok", "mismatch")}, "delete": {"status": found},
		})
	}},
	"errors of gRPC": {"get put cas delete", func(in request, out response) object {
		return flat(in, out, map[string]object{
			"get": {"value": out.previous, "error": either(out.previous != "", "", "rpc error: code = NotFound desc = "+in.key)},
			"cas": {"swapped": out.isDone, "error_code": either(out.isDone, "", "FailedPrecondition")},
		})
	}},
	"one flag for all": {"get put cas delete", func(in request, out response) object {
		return flat(in, out, map[string]object{
			"get": {"ok": true, "output": either[any](out.previous != "", out.previous, nil)}, "put": {"ok": true},
			"cas": {"ok": out.isDone}, "delete": {"ok": true, "deleted": either(out.found, 1, 0)},
		})
	}},
	"found in each reply": {"get put cas delete", func(in request, out response) object {
		found := object{"found": out.found}
		return flat(in, out, map[string]object{
			"get": {"found": out.found, "output": either(out.found, out.previous, "")}, "put": found, "delete": found, "cas": {"swapped": out.isDone},
		})
	}},
	"zero values of Go": {"get put delete", func(in request, out response) object {
		return flat(in, out, map[string]object{
			"get": {"found": false, "output": out.previous}, "put": {"found": false, "output": ""}, "delete": {"found": out.found, "output": ""},
		})
	}},
	"only ok and fail": {"get put cas", func(in request, out response) object {
		return flat(in, out, map[string]object{
			"get": {"status": "ok", "value": out.previous}, "put": {"status": "ok"}, "cas": {"status": either(out.isDone, "ok", "fail")},
		})
	}},
	"previous values": {"get put cas delete", func(in request, out response) object {
		previous := object{"status": "ok", "output": out.previous}
		return flat(in, out, map[string]object{
			"get": previous, "put": previous, "delete": previous, "cas": {"swapped": out.isDone, "output": out.previous},
		})
	}},
	"current values": {"get put cas", func(in request, out response) object {
		previous := either(out.previous != "", out.previous, "<empty>")
		return flat(in, out, map[string]object{
			"get": {"output": previous}, "cas": {"swapped": out.isDone, "output": either(out.isDone, in.value, previous)},
		})
	}},
	"new versions": {"get put", func(in request, out response) object {
		return flat(in, out, map[string]object{"get": {"value": out.previous, "version": out.version}, "put": {"version": out.version}})
	}},
	"expected versions": {"get put-if", func(in request, out response) object {
		record := flat(in, out, map[string]object{
			"get": {"value": out.previous, "version": out.version}, "put-if": {"status": either(out.isDone, "ok", "ErrVersion")},
		})
		if in.f != "get" {
			record["version"] = in.expected.version
		}
		return record
	}},
	"buckets": {"get put", func(in request, out response) object {
		record := flat(in, out, map[string]object{"get": {"value": out.previous}})
		maps.Copy(record, object{"key": "x", "bucket": in.key})
		return record
	}},
	"MIT 6.5840": {"get put-if", func(in request, out response) object {
		record := object{"Input.Op": 1, "Input.Key": in.key, "Input.Value": in.value, "Input.Version": in.expected.version,
			"Output.Value": "", "Output.Version": 0, "Output.Err": either(out.isDone, "OK", "ErrVersion")}
		if in.f == "get" {
			maps.Copy(record, object{"Input.Op": 0, "Input.Version": 0, "Output.Value": out.previous, "Output.Version": out.version,
				"Output.Err": either(out.previous != "", "OK", "ErrNoKey")})
		}
		if out.isLost {
			record["Output.Err"] = "ErrTimeout"
		}
		return record
	}},
}

// allows is the verdict of porcupine on the original operations. A reply is right if the form records it like the store's.
func (f form) allows(ops []porcupine.Operation) bool {
	model := porcupine.Model{
		Init: func() any { return [2]storedKey{} },
		Step: func(state, input, output any) (bool, any) {
			keys := state.([2]storedKey)
			in := input.(request)
			out := output.(response)
			next, right := keys[in.key[0]-'x'].execute(in)
			keys[in.key[0]-'x'] = next
			return out.isLost || out == right || maps.Equal(f.record(in, out), f.record(in, right)), keys
		},
	}
	open := slices.Clone(ops)
	for i, op := range open {
		open[i].Return = either(op.Output.(response).isLost, math.MaxInt64, op.Return)
	}
	return porcupine.CheckOperations(model, open)
}

// generate returns a correct history on two keys.
func (f form) generate(r *rand.Rand) (ops []porcupine.Operation) {
	functions := strings.Fields(f.functions)
	states := map[string][]storedKey{"x": {{}, {}}, "y": {{}, {}}}
	for i := range int64(60) {
		in := request{f: functions[r.IntN(len(functions))], key: either(r.IntN(2) == 0, "x", "y")}
		past := states[in.key]
		in.expected = past[len(past)-1-r.IntN(2)]
		if in.f != "get" && in.f != "delete" {
			in.value = fmt.Sprint("v", i)
		}

		next, out := past[len(past)-1].execute(in)
		if r.IntN(30) == 0 {
			out = response{isLost: true}
		}
		if next != past[len(past)-1] && (!out.isLost || r.IntN(2) == 0) {
			states[in.key] = append(past, next)
		}
		ops = append(ops, porcupine.Operation{ClientId: int(i % 4), Input: in, Output: out, Call: 20 + 10*i - r.Int64N(12), Return: 20 + 10*i + r.Int64N(12)})
	}
	return ops
}

// falsify changes one part of one reply, so that the record shows it.
func (f form) falsify(r *rand.Rand, ops []porcupine.Operation) {
	for {
		op := &ops[r.IntN(len(ops))]
		right := op.Output.(response)
		wrong := right
		switch r.IntN(4) {
		case 0:
			wrong.found = !right.found
		case 1:
			wrong.isDone = !right.isDone
		case 2:
			wrong.previous = ops[r.IntN(len(ops))].Input.(request).value
		default:
			wrong.version = max(0, right.version+r.IntN(5)-2)
		}
		if !right.isLost && !maps.Equal(f.record(op.Input.(request), right), f.record(op.Input.(request), wrong)) {
			op.Output = wrong
			return
		}
	}
}

var clocks = []func(int64) any{
	func(n int64) any { return n },
	func(n int64) any { return n - 300 },
	func(n int64) any { return fmt.Sprintf("%d,%d", n/10, n%10) },
	func(n int64) any { return time.UnixMilli(1.8e12 + n).UTC().Format("2006/01/02 15:04:05.000000") },
}

// write returns the history in JSON, EDN or CSV, in any order, and with fields that mean nothing.
func (f form) write(r *rand.Rand, ops []porcupine.Operation) string {
	clock := clocks[r.IntN(len(clocks))]
	columns := object{}
	var records []object
	for _, i := range r.Perm(len(ops)) {
		op := ops[i]
		record := f.record(op.Input.(request), op.Output.(response))
		maps.Copy(record, object{"client": op.ClientId, "call": clock(op.Call), "return": clock(op.Return), "replica": r.IntN(3), "cpu": r.IntN(4)})
		maps.Copy(columns, record)
		records = append(records, record)
	}

	names := slices.Sorted(maps.Keys(columns))
	syntax := r.IntN(3)
	lines := []string{either(syntax == 0, strings.Join(names, ";"), "")}
	for _, record := range records {
		var cells, pairs []string
		for _, name := range names {
			value, has := record[name]
			cells = append(cells, either(value == nil, "", fmt.Sprint(value)))
			if has {
				pairs = append(pairs, ":"+name, either(value == nil, "nil", fmt.Sprintf("%#v", value)))
			}
		}
		lines = append(lines, []string{strings.Join(cells, ";"), "{" + strings.Join(pairs, " ") + "}", nestedJSON(record)}[syntax])
	}
	return strings.Join(lines, "\n")
}

func nestedJSON(record object) string {
	nested := object{}
	for name, value := range record {
		outer, inner, isNested := strings.Cut(name, ".")
		if nested[outer] == nil {
			nested[outer] = either[any](isNested, object{}, value)
		}
		if isNested {
			nested[outer].(object)[inner] = value
		}
	}
	text, _ := json.Marshal(nested)
	return string(text)
}

func TestNoFormOfAHistoryGetsTheOppositeOfPorcupinesVerdict(t *testing.T) {
	for name, f := range forms {
		t.Run(name, func(t *testing.T) {
			seeds := either[uint64](testing.Short(), 4, 400)
			tally := map[string]uint64{}
			for seed := range seeds {
				r := rand.New(rand.NewPCG(seed, 2))
				ops := f.generate(r)
				if seed%3 > 0 {
					f.falsify(r, ops)
				}
				text := f.write(r, ops)
				want := either(f.allows(ops), "PASS", "FAIL")

				verdict, says := answer(t, text, Options{})
				tally[want]++
				tally[want+" as "+verdict]++
				mayDepend := want == "FAIL" || name == "buckets"
				if verdict != want && !(mayDepend && verdict == "UNKNOWN" && strings.Contains(says, want+" with --map")) {
					t.Errorf("seed %d: porcupine says %s, but the answer is %s: %s\n%s", seed, want, verdict, says, text)
				}
			}

			t.Log(tally)
			if min(tally["PASS"], tally["FAIL"]) < seeds/4 {
				t.Errorf("the verdicts are %v, want many of both kinds", tally)
			}
		})
	}
}
