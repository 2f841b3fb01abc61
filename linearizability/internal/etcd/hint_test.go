package etcd

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"raftlab/linearizability"
)

// stall describes a simulated test, in which the server sleeps between two phases of traffic. It then applies half of the requests that
// have timed out, in any order.
type stall struct {
	keys, answered, timeouts int
	isMixed                  bool // it also has deletes, conditions, leases, and transactions with two puts
}

// simulation makes the responses of a correct store.
type simulation struct {
	stall
	random *rand.Rand
	store  store
	report Report
}

const testLease = 7

func (c stall) simulate(random *rand.Rand) Report {
	s := &simulation{stall: c, random: random, store: Report{}.Model().Init().(store)}
	s.answer(s.call(request{Type: grantType, LeaseGrant: struct{ LeaseID int64 }{testLease}}))
	s.traffic()

	var waiting []*Operation
	for range c.timeouts {
		op := s.call(s.write())
		op.Output.Error = "context deadline exceeded"
		waiting = append(waiting, op)
	}
	for _, i := range random.Perm(c.timeouts)[:c.timeouts/2] {
		s.apply(waiting[i])
	}

	s.traffic()
	s.answer(s.call(request{Type: rangeType, Range: keyRange{Start: "k", End: "l"}}))
	return s.report
}

func (s *simulation) traffic() {
	for range s.answered {
		keys := keyRange{Start: s.key()}
		switch s.random.IntN(6) {
		case 0:
			keys = keyRange{Start: "k", End: "l", KeysOnly: s.random.IntN(2) == 0, Limit: s.random.Int64N(2) * 2}
		case 1:
			keys.Revision = 1 + s.random.Int64N(s.store.revision)
		case 2:
		default:
			s.answer(s.call(s.write()))
			continue
		}
		s.answer(s.call(request{Type: rangeType, Range: keys}))
	}
}

func (s *simulation) key() string { return fmt.Sprint("k", s.random.IntN(s.keys)) }

func (s *simulation) write() request {
	put := step{Type: putStep}
	put.Put.Key = s.key()
	put.Put.Value.Value = strconv.Itoa(len(s.report))
	in := request{Type: txnType, Txn: transaction{OperationsOnSuccess: []step{put}}}
	steps := &in.Txn.OperationsOnSuccess

	switch n := s.random.IntN(12); {
	case !s.isMixed:
	case n < 2:
		(*steps)[0] = step{Type: deleteStep, Delete: struct{ Key string }{put.Put.Key}}
	case n == 2:
		_, held, _ := find(s.store.entries, put.Put.Key)
		in.Txn.Conditions = []condition{{Key: put.Put.Key, ExpectedRevision: held.ModRevision}}
	case n == 3:
		put.Put.Key = s.key()
		*steps = append(*steps, put)
	case n == 4:
		(*steps)[0].Put.LeaseID = testLease
	case n == 5 && s.random.IntN(2) == 0:
		return request{Type: revokeType, LeaseRevoke: struct{ LeaseID int64 }{testLease}}
	}
	return in
}

func (s *simulation) call(in request) *Operation {
	now := int64(10 * len(s.report))
	op := &Operation{Input: in, Call: now + 1, Return: now + 5 + 10*s.random.Int64N(2)}
	s.report = append(s.report, op)
	return op
}

func (s *simulation) apply(op *Operation) bool {
	next := s.store
	ok := next.apply(&op.Input, nil)
	if ok {
		s.store = next
	}
	return ok
}

func (s *simulation) answer(op *Operation) {
	in, out, before := &op.Input, &op.Output, s.store
	if !s.apply(op) {
		out.Error = "requested lease not found"
		return
	}

	out.Revision = s.store.revision
	out.Txn.Failure = slices.ContainsFunc(in.Txn.Conditions, func(c condition) bool { return !c.holds(before.entries) })
	if len(s.store.entries) < len(before.entries) && in.Type == txnType {
		out.Txn.Results = []result{{Deleted: 1}}
	}
	if in.Type != rangeType {
		return
	}

	past, _ := s.store.at(in.Range.Revision)
	found, count := in.Range.of(past.entries)
	out.Range.Count = count
	for _, e := range found {
		kv := e.keyValue
		if in.Range.KeysOnly {
			kv.Value = value{}
		}
		out.Range.KVs = append(out.Range.KVs, kv)
	}
}

// disturb changes a number in a response.
func (r Report) disturb(random *rand.Rand) {
	out := &r[len(r)-1-random.IntN(3)].Output
	numbers := []*int64{&out.Revision}
	for i := range out.Range.KVs {
		numbers = append(numbers, &out.Range.KVs[i].Version, &out.Range.KVs[i].ModRevision)
	}
	number := numbers[random.IntN(len(numbers))]
	*number = max(1, *number+2*random.Int64N(2)-1)
}

func (r Report) operations() (ops []linearizability.Operation) {
	for i, request := range r {
		op := linearizability.Operation{ID: int64(i + 1), Process: i, Kind: "request", Key: "store", Call: time.Duration(request.Call), Outcome: linearizability.Unknown}
		if request.IsAnswered() {
			op.Outcome = linearizability.OK
			op.Return = time.Duration(request.Return)
		}
		ops = append(ops, op)
	}
	return ops
}

// hasOrder tries every order, and never compares two states.
func hasOrder(model porcupine.Model, state any, left []linearizability.Operation) bool {
	if !slices.ContainsFunc(left, func(op linearizability.Operation) bool { return op.Outcome == linearizability.OK }) {
		return true
	}
	for i, op := range left {
		if slices.ContainsFunc(left, func(other linearizability.Operation) bool { return other.Before(&op) }) {
			continue
		}
		ok, next := model.Step(state, op, op.Result)
		if ok && hasOrder(model, next, slices.Delete(slices.Clone(left), i, i+1)) {
			return true
		}
	}
	return false
}

func TestAStallGetsTheVerdictOfASearchThroughEveryOrder(t *testing.T) {
	histories := uint64(1000)
	if testing.Short() {
		histories = 100
	}

	passes := uint64(0)
	for seed := range histories {
		random := rand.New(rand.NewPCG(seed, 1))
		r := stall{keys: 1 + random.IntN(3), answered: 3, timeouts: 4 + random.IntN(2), isMixed: seed%4 > 0}.simulate(random)
		if seed%3 > 0 {
			r.disturb(random)
		}

		model := r.Model()
		want := linearizability.Fail
		if hasOrder(model, model.Init(), r.operations()) {
			want = linearizability.Pass
			passes++
		}
		got := linearizability.CheckModel(t.Context(), r.operations(), model, linearizability.Options{}, r.Hint)
		if got.Verdict != want {
			t.Fatalf("seed %d: got %s (%s), want %s", seed, got.Verdict, got.Reason, want)
		}
	}
	if passes < histories/4 || passes > histories*3/4 {
		t.Errorf("%d of %d histories pass, want more of each verdict", passes, histories)
	}
}

func TestAStallWithManyTimeoutsNeedsFewSteps(t *testing.T) {
	for seed, timeouts := range []int{16, 40, 100} {
		r := stall{keys: 10, answered: 40, timeouts: timeouts}.simulate(rand.New(rand.NewPCG(uint64(seed), 2)))
		got := linearizability.CheckModel(t.Context(), r.operations(), r.Model(), linearizability.Options{Steps: 50_000}, r.Hint)
		if got.Verdict != linearizability.Pass {
			t.Errorf("%d timeouts: got %s (%s), want PASS", timeouts, got.Verdict, got.Reason)
		}
	}
}
