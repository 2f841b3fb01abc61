package httpkv

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"

	"raftlab/linearizability"
)

// simulate lets four clients use one linearizable key. Requests, effects and replies interleave at random, and a write whose reply is
// lost takes effect late or never.
func simulate(s *System, r *rand.Rand) {
	held, values := "", []string{"none"}
	execute := func(op linearizability.Operation) (status int, body string) {
		switch {
		case held == "" && op.Kind != linearizability.Put:
			return http.StatusNotFound, ""
		case op.Kind == linearizability.Get:
			return http.StatusOK, held
		case op.Kind == linearizability.CAS && op.Expect != held:
			return http.StatusConflict, ""
		}
		held = op.Value
		return http.StatusOK, fmt.Sprint(r.IntN(3) + 1)
	}

	var steps []func()
	var begin func()
	begin = func() {
		kinds := []linearizability.Kind{
			linearizability.Get, linearizability.Put, linearizability.Delete, linearizability.CAS, linearizability.CAS,
		}
		op := linearizability.Operation{Kind: kinds[r.IntN(len(kinds))], Key: "k"}
		if op.Kind == linearizability.CAS {
			op.Expect = values[max(0, len(values)-1-r.IntN(3))]
		}
		if op.Kind == linearizability.CAS || op.Kind == linearizability.Put {
			op.Value = fmt.Sprint("v", len(values))
			values = append(values, op.Value)
		}

		sent := s.numbers.noteSent(op)
		if r.IntN(20) == 0 {
			s.numbers.noteEnded(op, sent, linearizability.Result{Outcome: linearizability.Unknown})
			steps = append(steps, begin)
			if r.IntN(2) == 0 {
				steps = append(steps, func() { execute(op) })
			}
			return
		}
		steps = append(steps, func() {
			status, body := execute(op)
			steps = append(steps, func() {
				s.numbers.noteEnded(op, sent, s.result(op, sent, &http.Response{StatusCode: status}, []byte(body)))
				steps = append(steps, begin)
			})
		})
	}

	steps = slices.Repeat([]func(){begin}, 4)
	for range 150 {
		i := r.IntN(len(steps))
		step := steps[i]
		steps = slices.Delete(steps, i, i+1)
		step()
	}
}

func TestConcurrentClientsOfALinearizableStoreMissNoWrite(t *testing.T) {
	for seed := range uint64(1000) {
		s := &System{Replies: &Replies{Missing: []string{"404"}, Mismatch: []string{"409"}}}
		simulate(s, rand.New(rand.NewPCG(seed, 0)))
		if slices.ContainsFunc(s.numbers.judged, (*write).isMissed) {
			t.Fatalf("with the seed %d, a write counts as missed", seed)
		}
	}
}
