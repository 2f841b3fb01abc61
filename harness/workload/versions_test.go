package workload

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// readAt is execute for the workload Versions.
func (s *feedStore) readAt(op linearizability.Operation, now time.Duration) *string {
	if op.Kind != ReadAt && op.Kind != ChangeAt {
		return s.execute(op, now)
	}
	v, _ := decode[calls.Version](op.Value)
	if v.At > s.position && s.bug != "the future is the present" {
		return refusal
	}
	read := calls.Message{Position: cmp.Or(v.At, s.position)}
	if v.At == 0 && s.strikes("the present is old") {
		read.Position /= 2
	}
	if read.State = s.state(op.Key, read.Position); s.strikes("the position is ignored") {
		read.State = s.state(op.Key, s.position)
	}
	if op.Kind == ChangeAt {
		op.Value = encode(v.Changes)
		s.execute(op, now)
		read.Position = s.position
	}
	return linearizability.Value(encode(read))
}

func versionsHistory(t *testing.T, bug string, seed uint64) []linearizability.Operation {
	s := &feedStore{r: rand.New(rand.NewPCG(seed, 2)), bug: bug, events: map[string][]calls.Message{}}
	return object{workload: Versions, execute: s.readAt}.run(t, 1200, 10, seed)
}

func TestHonestVersionsPass(t *testing.T) {
	for seed := range uint64(5) {
		ops := versionsHistory(t, "", seed)
		if r := judged(t, Versions, ops); r.Verdict != linearizability.Pass {
			t.Errorf("seed %d: %s: %s", seed, r.Verdict, r.Reason)
		}
		if !slices.ContainsFunc(ops, func(op linearizability.Operation) bool { return op.Kind == ChangeAt }) {
			t.Errorf("seed %d: no transaction read at an old position", seed)
		}
	}
}

func TestTheWorkloadVersionsFindsPlantedBugs(t *testing.T) {
	for bug, want := range map[string]linearizability.Pattern{
		"an acknowledged change is lost": "wrong-state",
		"the position is ignored":        "wrong-state",
		"the future is the present":      "future-position",
		"the present is old":             "old-position",
		"a delete is ignored":            "ignored-delete",
	} {
		if r := judged(t, Versions, versionsHistory(t, bug, 1)); r.Violations[want] == 0 {
			t.Errorf("seed 1: %s: the violations are %v, want %s", bug, r.Violations, want)
		}
	}
}

func TestEachRuleOfVersionsHasASentence(t *testing.T) {
	const a, b, rewrite = `change {"a":"1"} = 1`, `change {"a":"2"} = 2`, `change-at {"at":1,"changes":{"a":"2"}}`
	const one, two = `{"position":1,"state":{"a":"1"}}`, `{"position":2,"state":{"a":"2"}}`
	for _, c := range []struct {
		want  string
		lines []string
	}{
		{"read at 1 (#3 at n1) delivered a=2 as the state at position 1", []string{a, b, `read-at {"at":1} = ` + two}},
		{"read now (#3 at n1) found the feed at position 1", []string{a, b, `read-at {"at":0} = ` + one}},
		{"read at 1, and change a=2 (#2 at n1) had failed", []string{a, "!" + rewrite, `read-at {"at":0} = ` + two}},
		{"delivered a=2 as the state at position 1", []string{a, rewrite + " = " + two, `read-at {"at":0} = ` + two}},
		{"a state without a", []string{a, `change {"a":null} = 2`, `change {"a":null}`, `read-at {"at":1} = {"position":1,"state":{}}`}},
		{"a state without a", []string{a, `?change {"a":null}`, `read-at {"at":1} = {"position":1,"state":{}}`}},
		{"although read now (#3 at n1) had found position 2", []string{a, `?change {"a":"2"}`, `read-at {"at":0} = ` + two, `read-at {"at":0} = ` + one}},
		{"", []string{a, `?change {"a":null}`, `read-at {"at":1} = ` + one, `read-at {"at":0} = {"position":2,"state":{}}`}},
		{"change delete a (#2 at n1) found no key", []string{a, `change {"a":null}`, `read-at {"at":1} = ` + one}},
		{"found no key", []string{`?change {"a":"1"}`, `read-at {"at":1} = ` + one, `change {"a":null}`}},
		{"found no key", []string{`?change {"a":null}`, a, `change {"a":null}`, `read-at {"at":0} = ` + one}},
		{"", []string{`?change {"a":null}`, a, `change {"a":null}`, `read-at {"at":1} = ` + one}},
		{"returned position 5, although", []string{a, `read-at {"at":5} = {"position":5,"state":{"a":"1"}}`, `change {"b":null} = 2`}},
		{"", []string{a, "?" + rewrite, `read-at {"at":0} = ` + two, `read-at {"at":1} = ` + one}},
	} {
		scripted(t, Versions, c.want, script(c.lines...))
	}
}

func TestIncompleteAnswersAndReadsOfOnlyThePresentDecideNothing(t *testing.T) {
	for _, c := range [][2]string{
		{`read-at {"at":1} = {"position":1}`, "`position` and `state`"},
		{`read-at {"at":0} = {"state":{"a":"1"}}`, "`position` and `state`"},
		{`read-at {"at":0} = {"position":1,"state":{"a":"1"}}`, "no read at an old position"},
	} {
		if r := judged(t, Versions, script(`change {"a":"1"} = 1`, c[0])); r.Verdict != linearizability.Undecided || !strings.Contains(r.Reason, c[1]) {
			t.Errorf("%s: the verdict is %s: %s", c[0], r.Verdict, r.Reason)
		}
	}
}
