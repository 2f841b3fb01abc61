package linearizability

import (
	"context"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestPorcupineExposesABugInTheOwnChecker(t *testing.T) {
	for file, wrong := range map[string]Verdict{"stale-read": Pass, "no-pattern": Pass, "honest": Fail} {
		broken := checker{newRegister: newRegister, own: func(part, context.Context) opinion { return opinion{verdict: wrong} }}
		f := broken.check(t.Context(), read(t, file).Operations, Options{}).Finding()
		if f.Verdict != Undecided || !strings.Contains(f.Reason, "the checkers disagree") {
			t.Errorf("%s: got %s (%s), want UNKNOWN because the checkers disagree", file, f.Verdict, f.Reason)
		}
	}
}

func TestPorcupineChecksAKeyWithManyUnknownOutcomesInFewSteps(t *testing.T) {
	guided := 0
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 5))
		ops := legal(random.IntN, shape{operations: 150, spread: random.IntN(25), unknowns: 40, cas: 20, deletes: 10})
		if seed%2 == 0 {
			coarsen(ops)
		}

		k := checker{newRegister: newRegister}.checkKey(t.Context(), ops, Options{}.withDefaults())
		if k.Verdict != Pass || k.Porcupine != Pass || k.Steps > 50*150 {
			t.Fatalf("seed %d: got %+v, want a PASS of porcupine within 50 steps for each operation", seed, k)
		}
		if k.Guided {
			guided++
		}
	}
	if guided == 0 {
		t.Error("no history needed a proposed order")
	}
}

func TestWithMoreStepsPorcupineNeedsNoProposedOrder(t *testing.T) {
	var usual, patient int
	for seed := range uint64(10) {
		ops := legal(rand.New(rand.NewPCG(seed, 5)).IntN, shape{operations: 100, spread: 4, unknowns: 5, cas: 20, deletes: 10})
		c := checker{newRegister: newRegister}
		if c.checkKey(t.Context(), ops, Options{}.withDefaults()).Guided {
			usual++
		}
		if k := c.checkKey(t.Context(), ops, Options{PorcupineSteps: 10_000_000}.withDefaults()); k.Guided || k.Porcupine != Pass {
			patient++
		}
	}
	if usual == 0 || patient > 0 {
		t.Errorf("porcupine needed help with %d histories by default, and with %d when it had more steps", usual, patient)
	}
}

func TestAFindingCountsTheKeysThatPorcupineHasNotSearchedItself(t *testing.T) {
	keys := []KeyReport{{Verdict: Pass, Porcupine: Pass}, {Verdict: Pass, Porcupine: Pass, Guided: true}, {Verdict: Pass, Porcupine: Undecided}}
	if f := (Report{Keys: keys}).Finding(); f.ByPorcupine != 2 || f.ByOwnSearch != 2 {
		t.Errorf("got %+v", f)
	}
}

func TestNoProposedOrderMakesPorcupinePassAViolation(t *testing.T) {
	for seed := range uint64(5000) {
		random := rand.New(rand.NewPCG(seed, 6))
		ops := legal(random.IntN, shape{operations: 5, spread: random.IntN(2), unknowns: 20, cas: 20, deletes: 10})
		for range 4 {
			disturb(random.IntN, ops)
		}
		p := newKeyHistory("k", ops).part(newRegister)

		var line []placed
		for i := range p.ops {
			if random.IntN(2) == 0 {
				line = append(line, placed{int32(i), random.Int64N(9000)})
			}
		}
		verdict, _, _ := p.askPorcupine(t.Context(), narrowed(p.ops, line), Options{}.withDefaults())
		if verdict == Pass && !bruteForce(ops) {
			t.Fatalf("seed %d: the order %v hides the violation in\n%s", seed, line, transcript(ops))
		}
	}
}

func TestAFindingSaysWhichCheckerHasDecided(t *testing.T) {
	long := legal(rand.New(rand.NewPCG(1, 7)).IntN, shape{operations: 10_000})
	otherKey := Operation{ID: 99, Process: 99, Client: 99, Kind: Get, Key: "other", Call: 1, Return: 2, Outcome: OK}
	for want, ops := range map[string][]Operation{
		"FAIL: all 2 keys checked by porcupine": append(read(t, "stale-read").Operations, otherKey),
		"FAIL: 1 of 1 key checked by porcupine": read(t, "stale-read").Operations,
		"PASS: 1 of 1 key checked by porcupine": read(t, "honest-unknown").Operations,
		"PASS: 0 of 1 key checked by porcupine, 1 by raftlab's own checker alone (over porcupine's budget)": long,
	} {
		f := Check(t.Context(), ops, Options{}).Finding()
		if got := string(f.Verdict) + ": " + f.CheckedBy; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
