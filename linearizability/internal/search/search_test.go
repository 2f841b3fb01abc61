package search

import (
	"encoding/json"
	"flag"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/anishathalye/porcupine"

	"raftlab/internal/testenv"
)

var rounds = flag.Uint64("rounds", 1, "multiplies the number of random histories")

func unlimited(_, _ int64) bool { return true }

func verdictOf(isLinearizable bool) Verdict {
	if isLinearizable {
		return Pass
	}
	return Fail
}

func (o object) byPorcupine(records []record) Verdict {
	var history []porcupine.Operation
	for i, r := range records {
		op := porcupine.Operation{Input: &records[i], Call: r.call, Return: r.finish}
		if r.unknown {
			op.Return = math.MaxInt64
		}
		history = append(history, op)
	}
	return verdictOf(porcupine.CheckOperations(porcupine.Model{
		Init: func() any { return "" },
		Step: func(state, input, _ any) (bool, any) { return o.step(state.(string), *input.(*record)) },
	}, history))
}

// byBruteForce tries each order of each choice of the operations.
func (o object) byBruteForce(state string, rest []record) bool {
	if !slices.ContainsFunc(rest, func(r record) bool { return !r.unknown }) {
		return true
	}
	for i, r := range rest {
		mustWait := slices.ContainsFunc(rest, func(other record) bool { return !other.unknown && other.finish < r.call })
		ok, next := o.step(state, r)
		if ok && !mustWait && o.byBruteForce(next, slices.Concat(rest[:i], rest[i+1:])) {
			return true
		}
	}
	return false
}

// With -rounds 100, this test compares a million histories.
func TestTheSearchAgreesWithPorcupineAndBruteForce(t *testing.T) {
	const bruteForceMax = 8
	histories := 10_000 * *rounds
	if testing.Short() {
		histories /= 5
	}
	verdicts := map[Verdict]uint64{}
	for seed := range histories {
		random := rand.New(rand.NewPCG(seed, 1))
		o := objects[random.IntN(len(objects))]
		s := shape{operations: 4 + random.IntN(12), spread: random.IntN(5), unknowns: random.IntN(25)}
		falsified := 1 + random.IntN(5)
		switch {
		case o.name == "text" || o.name == "queue": // their states seldom meet again
			s.operations = min(s.operations, 11)
		case seed%200 == 0: // longer than a sweep reaches
			s = shape{operations: 2 * reach, spread: random.IntN(3)}
			falsified = random.IntN(3)
		}
		records := o.correct(random, s)
		for range falsified {
			falsify(random, records)
		}

		want := o.byPorcupine(records)
		if len(records) <= bruteForceMax && verdictOf(o.byBruteForce("", records)) != want {
			t.Fatalf("seed %d: porcupine and brute force disagree on the %s %+v", seed, o.name, records)
		}
		verdicts[want]++

		some := knowledge{random.IntN(2) == 0, random.IntN(2) == 0, random.IntN(2) == 0, random.IntN(2) == 0}
		for _, knows := range []knowledge{{}, some, {true, true, true, true}} {
			p := o.problem(records, knows)
			r := Solve(p, unlimited)
			if r.Verdict != want || want == Pass && !p.Accepts(r.Order) {
				t.Fatalf("seed %d: the search is wrong: with %+v it returns %+v, want the verdict %d, for the %s %+v", seed, knows, r, want, o.name, records)
			}
		}
	}
	if min(verdicts[Pass], verdicts[Fail]) < histories/3 {
		t.Errorf("%d histories pass and %d fail, want at least a third of each", verdicts[Pass], verdicts[Fail])
	}
	t.Logf("%d histories pass and %d fail", verdicts[Pass], verdicts[Fail])
}

func TestTheComparisonFindsPlantedBugs(t *testing.T) {
	testenv.Long(t)
	for _, bug := range []struct{ name, file, right, wrong string }{
		{"a write that changes nothing counts as a read", "expand.go",
			"c.done.add(update.slot + s.idleOffset)", "c.done.add(update.slot + s.idleOffset); if op != s.level { c.done.add(update.slot) }"},
		{"a write hides before an overwrite that ended before its call", "expand.go",
			"c.stage == arrived && s.ops[s.level].opensAt <= c.overwrittenAt", "c.stage == arrived && c.overwrittenAt >= 0"},
		{"a configuration that has spent more beats one that has spent less", "level.go", "a.spent.atMost(b.spent) && ", ""},
	} {
		t.Run(bug.name, func(t *testing.T) {
			source, err := os.ReadFile(bug.file)
			if err != nil || !strings.Contains(string(source), bug.right) {
				t.Fatalf("%s lacks the code %q (error %v)", bug.file, bug.right, err)
			}
			planted := filepath.Join(t.TempDir(), bug.file)
			write(t, planted, []byte(strings.Replace(string(source), bug.right, bug.wrong, 1)))
			overlay, _ := json.Marshal(map[string]any{"Replace": map[string]string{bug.file: planted}}) // cannot fail for strings
			write(t, planted+".json", overlay)

			said, _ := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-overlay", planted+".json", "-run", "AgreesWith").CombinedOutput()
			if !strings.Contains(string(said), "the search is wrong") {
				t.Errorf("the comparison has not found the bug:\n%s", said)
			}
		})
	}
}

func write(t *testing.T, path string, content []byte) {
	t.Helper()
	err := os.WriteFile(path, content, 0o600)
	if err != nil {
		t.Fatal(err)
	}
}

func TestAReplayRejectsEachKindOfWrongOrder(t *testing.T) {
	put := record{request: request{name: "put", argument: "a"}, call: 1, finish: 2}
	get := record{request: request{name: "get"}, output: "a", call: 1, finish: 4}
	again := record{request: put.request, call: 3, finish: 4}
	lost := record{request: put.request, unknown: true}
	p := objects[0].problem([]record{put, get, again, lost}, knowledge{})

	if !p.Accepts([]int{0, 1, 2}) {
		t.Error("the replay rejects a linearization")
	}
	for name, order := range map[string][]int{"a wrong result": {1, 0, 2}, "a late operation": {2, 0, 1}, "a missing one": {0, 1}, "a repeated one": {0, 1, 1, 2}} {
		if p.Accepts(order) {
			t.Errorf("the replay accepts an order with %s", name)
		}
	}
}

func TestHundredsOfOperationsCanBeOpen(t *testing.T) {
	o := objects[1]
	p := o.problem(o.correct(rand.New(rand.NewPCG(1, 2)), shape{operations: 3000, spread: 300, unknowns: 5}), knowledge{true, true, true, true})
	r := Solve(p, func(steps, _ int64) bool { return steps < 1000*3000 })
	if r.Verdict != Pass || !p.Accepts(r.Order) || len(newHistory(p.Operations).readSlots) < 4 {
		t.Errorf("the verdict is %d after %d steps, want %d with at least 200 open operations", r.Verdict, r.Steps, Pass)
	}
}

func TestOnlyTheStepsGrowWithTheLengthOfAHistoryWithoutHints(t *testing.T) {
	cost := func(operations int, last string) (steps, bytes int64) {
		o := objects[1]
		records := o.correct(rand.New(rand.NewPCG(1, 3)), shape{operations: operations, spread: 3})
		end := int64(4 * operations)
		records = append(records, record{request: request{name: "put"}, call: end, finish: end})
		records = append(records, record{request: request{name: "get"}, output: last, call: end + 1, finish: end + 1})

		r := Solve(o.problem(records, knowledge{}), func(_, now int64) bool {
			bytes = max(bytes, now)
			return true
		})
		if r.Verdict != verdictOf(last == "") {
			t.Errorf("the verdict is %d if the last read returns %q", r.Verdict, last)
		}
		return r.Steps, bytes
	}

	for _, last := range []string{"", "a"} {
		steps, bytes := cost(2000, last)
		moreSteps, moreBytes := cost(20_000, last)
		if moreSteps > 12*steps || moreBytes > 2*bytes {
			t.Errorf("ten times the operations take %d steps and %d bytes instead of %d and %d", moreSteps, moreBytes, steps, bytes)
		}
	}
}

func TestAChoiceBeforeTheRememberedLevelsIsRevised(t *testing.T) {
	for _, last := range []string{"a", "b"} {
		records := []record{{request: request{name: "put", argument: "a"}, finish: 1}, {request: request{name: "put", argument: "b"}, finish: 1}}
		for i := range int64(3 * reach) {
			records = append(records, record{request: request{name: "append", argument: "c"}, call: 2*i + 2, finish: 2*i + 3})
		}
		records = append(records, record{request: request{name: "dequeue"}, output: last, call: 7 * reach, finish: 7 * reach})

		p := objects[0].problem(records, knowledge{})
		r := Solve(p, unlimited)
		if r.Verdict != Pass || !p.Accepts(r.Order) {
			t.Errorf("if %s was put last, the verdict is %d, want %d", last, r.Verdict, Pass)
		}
	}
}

func TestASearchThatMayNotProceedIsUndecided(t *testing.T) {
	o := objects[0]
	p := o.problem(o.correct(rand.New(rand.NewPCG(1, 4)), shape{operations: 5000, spread: 5}), knowledge{})
	verdict := Solve(p, func(_, _ int64) bool { return false }).Verdict
	if verdict != Undecided {
		t.Errorf("the verdict is %d, want %d", verdict, Undecided)
	}
}
