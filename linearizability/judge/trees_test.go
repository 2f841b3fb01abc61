package judge

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// treeOp is an operation on one tree. The operations of a history follow each other in time.
type treeOp struct {
	kind           linearizability.Kind
	request, reply string // without a reply, the operation has the outcome
	index          uint64
	outcome        linearizability.Outcome
	lasts          time.Duration
	node, once     string
	trail          *linearizability.Trail
}

const (
	putA     = `{"then":[{"do":"put","key":"a","value":"v1"}]}`
	putAgain = `{"then":[{"do":"put","key":"a","value":"v2"}]}`
	putLock  = `{"then":[{"do":"put","key":"d/x","value":"{\"token\":0}","ttl":9000}]}`
	addFive  = `{"then":[{"do":"add","key":"n","by":5}]}`
	wipe     = `{"then":[{"do":"delete_prefix"}]}`
	done     = `{"route":"PUT"}`
	replayed = `{"route":"PUT","replayed":true}`
)

func updated(request, reply string, index uint64) treeOp {
	return treeOp{kind: calls.Update, request: request, reply: reply, index: index}
}

func listed(keys string, index uint64) treeOp {
	return treeOp{kind: calls.Query, reply: `{"results":[{"keys":{` + keys + `}}]}`, index: index}
}

func (o treeOp) stale(node string) treeOp {
	o.kind = calls.QueryStale
	o.node = node
	return o
}

func (o treeOp) withKey() treeOp {
	o.once = "key"
	return o
}

func (o treeOp) asking(request string) treeOp {
	o.request = request
	return o
}

func judgeTree(t *testing.T, ops ...treeOp) linearizability.Finding {
	var history []operation
	for i, o := range ops {
		at := time.Duration(i) * time.Second
		op := operation{ID: int64(i + 1), Node: cmp.Or(o.node, "n1"), Kind: o.kind, Key: "t0", Value: o.request, Once: o.once, Call: at, Return: at + o.lasts + 1}
		op.Outcome = cmp.Or(o.outcome, linearizability.OK)
		op.Index = o.index
		op.Trail = o.trail
		if o.reply != "" {
			op.Got = &o.reply
		}
		history = append(history, op)
	}

	checkers, err := Checkers("trees", Options{})
	if err != nil {
		t.Fatal(err)
	}
	return checkers[0].Check(t.Context(), history)
}

func TestAnHonestTreePasses(t *testing.T) {
	unknown := treeOp{kind: calls.Update, request: putAgain, outcome: linearizability.Unknown}
	f := judgeTree(t,
		updated(putA, done, 1).withKey(),
		updated(putLock, done, 2),
		unknown,
		listed(`"a":{"value":"v1","version":1},"d/x":{"expires":true}`, 3),
		listed(`"a":{"value":"v2","version":4},"d/":{}`, 4).asking(`{"then":[{"do":"level"}]}`), // the unknown update came late
		treeOp{kind: calls.Query, node: "n2", reply: `{"redirected":true}`, index: 4},
		listed(`"a":{"value":"v1"}`, 1).stale("n2"),
		updated(`{"if":[{"key":"a","version":1}],"then":[{"do":"delete","key":"a"}]}`, `{"refused":true}`, 5),
		updated(wipe, `{"results":[{"count":1,"kept":1}]}`, 6),
		updated(putA, replayed, 1).withKey(),
		updated(putAgain, `{"reused":true}`, 8).withKey(),
		updated(addFive, `{"results":[{"keys":{"n":{"value":"5","version":9}},"count":0}]}`, 9),
		listed(`"d/x":{},"n":{"value":"5"}`, 9))
	if f.Verdict != linearizability.Pass {
		t.Errorf("the verdict is %s: %s", f.Verdict, f.Reason)
	}
}

func TestAStaleReadMayMeetAVersionThatOnlyALaterIndexShows(t *testing.T) {
	unknown := treeOp{kind: calls.Update, request: putA, outcome: linearizability.Unknown}
	notModified := treeOp{request: `{"if":[{"key":"a","version":4}],"else":[{"do":"get","key":"a"}]}`, reply: `{"route":"GET"}`, index: 5}.stale("n2")

	for version, want := range map[string]linearizability.Verdict{"4": linearizability.Pass, "3": linearizability.Fail} {
		f := judgeTree(t, unknown, listed(`"a":{"value":"v1","version":`+version+`}`, 6), notModified)
		if f.Verdict != want {
			t.Errorf("if the key has the version %s, the verdict is %s (%s), want %s", version, f.Verdict, f.Reason, want)
		}
	}
}

func TestEachPlantedFaultOfATreeIsFound(t *testing.T) {
	first := updated(putA, done, 1)
	hasV1 := `"a":{"value":"v1"}`
	failed := treeOp{kind: calls.Update, request: putAgain, outcome: linearizability.Failed}
	unknownAdd := treeOp{kind: calls.Update, request: addFive, outcome: linearizability.Unknown}

	for name, c := range map[string]struct {
		ops  []treeOp
		says string
	}{
		"a lost write":             {[]treeOp{first, listed("", 1)}, "lacks a=v1 @1"},
		"a wrong version":          {[]treeOp{first, listed(`"a":{"version":2}`, 2)}, "has a @2 in place of a=v1 @1"},
		"an invented ttl":          {[]treeOp{first, listed(`"a":{"expires":true}`, 2)}, "has a ttl in place of"},
		"a stale read":             {[]treeOp{first, updated(putAgain, done, 2), listed(hasV1, 1)}, "is stale"},
		"an ignored min_index":     {[]treeOp{first, listed(hasV1, 1).stale("n2").asking(`{"then":[{"do":"list"}],"after":2}`)}, "min_index"},
		"a node that goes back":    {[]treeOp{first, listed(hasV1, 5), listed(hasV1, 4).stale("n1")}, "went back"},
		"a refused write":          {[]treeOp{first, failed, listed(`"a":{"value":"v2"}`, 2)}, "which had failed"},
		"an add that counts twice": {[]treeOp{unknownAdd, listed(`"n":{"value":"10"}`, 9)}, "has n=10, a key that should not exist"},
		"an ignored condition":     {[]treeOp{first, updated(`{"if":[{"key":"a","absent":true}],"then":[{"do":"delete","key":"a"}]}`, done, 2)}, "in place of"},
		"a deleted lock":           {[]treeOp{updated(putLock, done, 1), updated(wipe, done, 2), listed("", 2)}, "lacks"},
		"a wrong number":           {[]treeOp{first, updated(wipe, `{"results":[{"count":0}]}`, 2)}, "in place of"},
		"an update without entry":  {[]treeOp{listed("", 3), updated(wipe, done, 3)}, "has index 3, although"},
		"a retry executed again":   {[]treeOp{first.withKey(), updated(putA, done, 2).withKey()}, "a retry got another reply"},
		"an unmarked retry":        {[]treeOp{first.withKey(), first.withKey()}, "not marked"},
		"a reused key":             {[]treeOp{first.withKey(), updated(putAgain, replayed, 1).withKey()}, "was not refused"},
	} {
		if f := judgeTree(t, c.ops...); f.Verdict != linearizability.Fail || !strings.Contains(f.Reason, c.says) {
			t.Errorf("%s: the verdict is %s (%s), want FAIL with %q", name, f.Verdict, f.Reason, c.says)
		}
	}
}

func TestAnAddMayBeRefusedOnlyIfItsKeyHasNoNumber(t *testing.T) {
	const addToA = `{"then":[{"do":"add","key":"a","by":5}]}`
	for request, want := range map[string]linearizability.Verdict{addToA: linearizability.Pass, addFive: linearizability.Fail} {
		got := judgeTree(t, updated(putA, done, 1), updated(request, `{"not_a_number":true}`, 2), listed(`"a":{"value":"v1"}`, 2))
		if got.Verdict != want {
			t.Errorf("%s: got %s (%s), want %s", request, got.Verdict, got.Reason, want)
		}
	}
}
