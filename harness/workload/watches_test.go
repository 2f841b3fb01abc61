package workload

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"raftlab/internal/history/calls"
	"raftlab/internal/testenv"
	"raftlab/linearizability"
	"raftlab/linearizability/judge"
)

// feedStore simulates a store with change feeds. It drops old events, and its streams lag. `bug` names a planted bug, which strikes rarely.
type feedStore struct {
	r         *rand.Rand
	bug       string
	position  calls.Number
	compacted calls.Number
	events    map[string][]calls.Message
}

func (s *feedStore) strikes(bug string) bool { return s.bug == bug && s.r.IntN(10) == 0 }

func (s *feedStore) state(feed string, at calls.Number) map[string]string {
	state := map[string]string{}
	for _, m := range s.events[feed] {
		for key, value := range m.Changes {
			if m.Position <= at && value == nil {
				delete(state, key)
			} else if m.Position <= at {
				state[key] = *value
			}
		}
	}
	return state
}

func (s *feedStore) execute(op linearizability.Operation, _ time.Duration) *string {
	if op.Kind == Watch {
		w, _ := decode[calls.Watching](op.Value)
		return linearizability.Value(encode(s.watch(op.Key, w)))
	}
	changes, _ := decode[calls.Changes](op.Value)
	for _, key := range changes.Keys() {
		if changes[key] == nil && s.state(op.Key, s.position)[key] == "" {
			delete(changes, key) // as in etcd, the delete of a missing key is no event
		}
	}
	if len(changes) == 0 || len(changes) == 1 && changes[changes.Keys()[0]] == nil && op.Kind == Change && s.strikes("a delete is ignored") {
		return nil
	}
	s.position += calls.Number(1 + s.r.IntN(2))
	if !s.strikes("an acknowledged change is lost") {
		s.events[op.Key] = append(s.events[op.Key], calls.Message{Position: s.position, Changes: changes})
	}
	if s.r.IntN(100) == 0 {
		s.compacted = s.position - 1
	}
	return linearizability.Value(encode(s.position))
}

func (s *feedStore) watch(feed string, w calls.Watching) (messages []calls.Message) {
	if w.After < s.compacted && !s.strikes("a gap is not reported") {
		gap := calls.Message{Position: s.compacted, Gap: true}
		if s.r.IntN(2) == 0 {
			gap.State = s.state(feed, s.compacted)
		}
		if s.strikes("a gap skips the future") {
			return []calls.Message{{Position: s.position + 20, Gap: true}}
		}
		if s.strikes("the state is old") {
			gap.State = s.state(feed, s.compacted/2)
		}
		messages = append(messages, gap)
	}
	after, applied := max(w.After, s.compacted), s.position-min(s.position, calls.Number(s.r.IntN(5)))
	if s.bug == "a stream of the future begins now" && after > s.position {
		after = s.position - min(s.position, 5)
	}
	if s.strikes("the stream goes back") {
		after = 0
	}
	for _, m := range s.events[feed] {
		if m.Position <= after || m.Position > applied {
			continue
		}
		first := m.Changes.Keys()[0]
		switch {
		case len(m.Changes) == 1 && m.Changes[first] == nil && s.strikes("a delete is dropped"):
			continue
		case len(m.Changes) > 1 && s.strikes("a transaction is torn"):
			m.Changes = calls.Changes{first: m.Changes[first]}
		}
		messages = append(messages, m)
	}
	if s.strikes("progress overtakes events") {
		applied = s.position
	}
	if w.Progress {
		messages = append(messages, calls.Message{Position: applied})
	}
	return messages
}

func feedHistory(t *testing.T, bug string, seed uint64) []linearizability.Operation {
	s := &feedStore{r: rand.New(rand.NewPCG(seed, 2)), bug: bug, events: map[string][]calls.Message{}}
	return object{workload: Watches, execute: s.execute, further: []linearizability.Kind{ReadAt}}.run(t, 2000, 10, seed)
}

// judged returns the result of `raftlab check`, and requires that the checkers of the run agree.
func judged(t *testing.T, w Workload, ops []linearizability.Operation) judge.Result {
	t.Helper()
	r, err := judge.History(t.Context(), linearizability.History{Operations: ops}, judge.Options{})
	if f := worstFinding(t, w, ops); err != nil || r.Model != w.Name || r.Verdict != f.Verdict {
		t.Fatalf("the history is %s as the model %q with the error %v, but the workload %s finds %+v", r.Verdict, r.Model, err, w.Name, f)
	}
	return r
}

func TestHonestFeedsPass(t *testing.T) {
	testenv.Long(t)
	for seed := range uint64(5) {
		ops := feedHistory(t, "", seed)
		if r := judged(t, Watches, ops); r.Verdict != linearizability.Pass {
			t.Errorf("seed %d: %s: %s", seed, r.Verdict, r.Reason)
		}
		if !slices.ContainsFunc(ops, func(op linearizability.Operation) bool { return op.Got != nil && strings.Contains(*op.Got, `"state"`) }) {
			t.Errorf("seed %d: no watcher asked for events that the store had dropped", seed)
		}
	}
}

func TestTheWorkloadWatchFindsPlantedBugs(t *testing.T) {
	testenv.Long(t)
	for bug, want := range map[string]linearizability.Pattern{
		"an acknowledged change is lost":    "missed-event",
		"a gap is not reported":             "missed-event",
		"a delete is dropped":               "missed-event",
		"the stream goes back":              "repeated-event",
		"a stream of the future begins now": "repeated-event",
		"progress overtakes events":         "early-progress",
		"a transaction is torn":             "torn-event",
		"the state is old":                  "wrong-state",
		"a delete is ignored":               "ignored-delete",
		"a gap skips the future":            "future-position",
	} {
		if r := judged(t, Watches, feedHistory(t, bug, 1)); r.Violations[want] == 0 {
			t.Errorf("seed 1: %s: the violations are %v, want %s", bug, r.Violations, want)
		}
	}
}

func TestNoStreamBeginsInTheFutureIfTheStoreKeepsNoVersions(t *testing.T) {
	s := &feedStore{r: rand.New(rand.NewPCG(1, 2)), bug: "a stream of the future begins now", events: map[string][]calls.Message{}}
	ops := object{workload: Watches, execute: s.execute}.run(t, 1200, 10, 1)
	if r := judged(t, Watches, ops); r.Verdict != linearizability.Pass {
		t.Errorf("seed 1: %s: %s", r.Verdict, r.Reason)
	}
}

func TestAClientWhoseChangesFailGoesOnWatching(t *testing.T) {
	g, _ := Watches.New(Config{Functions: Watches.Functions})
	r := rand.New(rand.NewPCG(1, 0))

	changesInARow := 0
	for range 10_000 {
		op, _ := g.Next(r, 0)
		op.Outcome = linearizability.Failed
		g.Observe(op)

		if changesInARow++; op.Kind == Watch {
			changesInARow = 0
		}
		if changesInARow > 25 {
			t.Fatal("seed 1: the client has not read its stream for 25 operations")
		}
	}
}

func TestSomeTransactionChangesAllKeysOfItsFeed(t *testing.T) {
	changesAll := func(op linearizability.Operation) bool {
		changes, _ := decode[calls.Changes](op.Value)
		return op.Kind == ChangeMany && len(changes) == len(feedKeys)
	}
	if !slices.ContainsFunc(feedHistory(t, "", 1), changesAll) {
		t.Error("seed 1 has no such transaction")
	}
}

// scripted requires that the history has a violation whose sentence contains `want`, or that it passes if `want` is empty.
func scripted(t *testing.T, w Workload, want string, ops []linearizability.Operation) {
	t.Helper()
	r := judged(t, w, ops)
	if want == "" && r.Verdict != linearizability.Pass || want != "" && (r.Verdict != linearizability.Fail || !strings.Contains(r.Reason, want)) {
		t.Errorf("the verdict is %s: %s; want %q", r.Verdict, r.Reason, want)
	}
}

func TestEachRuleOfStreamsHasASentence(t *testing.T) {
	const a, b, from0 = `change {"a":"1"} = 1`, `change {"b":"2"} = 2`, `watch {"after":0} = `
	const idle = `change {"a":null}`
	const eventA, eventB, deleteA = `{"position":1,"changes":{"a":"1"}}`, `{"position":2,"changes":{"b":"2"}}`, `{"position":2,"changes":{"a":null}}`
	for _, c := range []struct {
		want  string
		lines []string
	}{
		{"an event is missing: watch after 0 (#3 at n1) went from position 0 to 2, although change a=1 (#1 at n1) was acknowledged with position 1", []string{a, b, from0 + "[" + eventB + "]"}},
		{"the stream went back", []string{a, from0 + "[" + eventA + "," + eventA + "]"}},
		{"the stream went back", []string{a, from0 + "[" + eventA + "]", `watch {"after":1,"continues":2} = [` + eventA + "]"}},
		{"its stream had reported progress to position 1", []string{`?change {"a":"1"}`, `watch {"after":0} = []`, `watch {"after":1,"continues":2} = [` + eventA + "]"}},
		{"began again at position 1", []string{a, b, `watch {"after":2} = [{"position":1,"gap":true}]`}},
		{"progress from position 1 to 2", []string{a, b, from0 + "[" + eventA + `,{"position":2}]`}},
		{"which no operation wrote", []string{b, from0 + "[" + eventA + "]"}},
		{"had failed", []string{`!change {"a":"1"}`, from0 + "[" + eventA + "]"}},
		{"before change a=1 (#2 at n1) began", []string{from0 + "[" + eventA + "]", a}},
		{"no operation can have caused this delete", []string{a, from0 + "[" + eventA + "," + deleteA + "]"}},
		{"one change has two positions", []string{`?change {"a":"1"}`, from0 + "[" + eventA + `,{"position":2,"changes":{"a":"1"}}]`}},
		{"two changes have one position", []string{a, `change {"b":"2"} = 1`, from0 + "[]"}},
		{"two changes have one position", []string{`?change {"a":"1"}`, `?change {"b":"2"}`, from0 + "[" + eventA + "]", from0 + `[{"position":1,"changes":{"b":"2"}}]`}},
		{"which is more than", []string{`?change {"a":"1"}`, from0 + `[{"position":1,"changes":{"a":"1","b":null}}]`}},
		{"has position 1, although change b=2", []string{b, a, from0 + "[" + eventA + "]"}},
		{"which is a part of", []string{a, `change-many {"a":null,"b":"2"} = 2`, from0 + "[" + eventA + "," + eventB + "]"}},
		{"a state without a", []string{a, from0 + `[{"position":1,"gap":true,"state":{}}]`}},
		{"returned position 9, although change b=2 (#3 at n1) began", []string{a, from0 + "[" + eventA + `,{"position":9,"gap":true}]`, b}},
		{"returned position 2, although", []string{a, from0 + "[" + eventA + `,{"position":2,"gap":true}]`, b}},
		{"", []string{a, from0 + "[" + eventA + `,{"position":2,"gap":true}]`, "+" + b}},
		{"before change b=2 (#3 at n1) began", []string{a, from0 + `[{"position":1,"gap":true,"state":{"a":"1","b":"2"}}]`, `?change {"b":"2"}`}},
		{"change delete a (#2 at n1) found no key", []string{a, idle, from0 + "[" + eventA + "]"}},
		{"found no key", []string{a, `change-many {"a":null,"c":null}`, from0 + "[" + eventA + "]"}},
		{"found no key", []string{`?change {"a":"1"}`, from0 + "[" + eventA + "]", idle}},
		{"found no key", []string{a, idle, `change {"a":null} = 2`, from0 + "[" + eventA + "," + deleteA + "]"}},
		{"found no key", []string{"?" + idle, a, idle, b, from0 + "[" + eventA + "," + eventB + "]"}},
		{"", []string{"?" + idle, a, idle, from0 + "[" + eventA + "]"}},
		{"", []string{a, "+" + idle, from0 + "[" + eventA + "]"}},
		{"", []string{a, idle, `+change {"a":null} = 2`, from0 + "[" + eventA + "," + deleteA + "]"}},
		{"", []string{a, idle, from0 + "[" + eventA + "," + deleteA + "]"}}, // the system does not tell the positions of deletes
		{"", []string{a, `?change {"a":null}`, from0 + "[" + eventA + "," + deleteA + "]"}},
		{"", []string{`change {"b":null}`, a, `change-many {"c":null,"b":"2"} = "2"`, from0 + "[" + eventA + "," + eventB + `,{"position":1}]`}},
	} {
		scripted(t, Watches, c.want, script(c.lines...))
	}
}

// A hunt groups runs by these kinds. In etcd 3.5.5, an early notice of progress often leads to an old gap, which would hide the rare bug
// that delivers events again.
func TestAnOldGapIsAnotherKindThanARepeatedEvent(t *testing.T) {
	for reply, want := range map[string]linearizability.Pattern{
		`[{"position":1,"gap":true}]`:          "old-gap",
		`[{"position":1,"changes":{"a":"1"}}]`: "repeated-event",
	} {
		r := judged(t, Watches, script(`change {"a":"1"} = 1`, `change {"b":"2"} = 2`, `watch {"after":2} = `+reply))
		if len(r.Violations) != 1 || r.Violations[want] == 0 {
			t.Errorf("the reply %s has the violations %v, want only %s", reply, r.Violations, want)
		}
	}
}

// The delete of unknown outcome has removed the key, and the stream has left it out, as it has left out another change.
func TestAStreamThatSkipsEventsProvesNoIgnoredDelete(t *testing.T) {
	const eventA = `{"position":1,"changes":{"a":"1"}}`

	for skip, want := range map[string]linearizability.Pattern{
		`{"position":4}`:                     "early-progress",
		`{"position":4,"changes":{"c":"4"}}`: "missed-event",
	} {
		history := script(`change {"a":"1"} = 1`, `?change {"a":null}`, `change {"a":null}`, `change {"b":"3"} = 3`, `change {"c":"4"} = 4`,
			`watch {"after":0} = [`+eventA+","+skip+"]")

		r := judged(t, Watches, history)
		if len(r.Violations) != 1 || r.Violations[want] == 0 {
			t.Errorf("the message %s has the violations %v, want only %s", skip, r.Violations, want)
		}
	}
}

// spread makes the time between the operations of a script longer.
func spread(ops []linearizability.Operation, step time.Duration) []linearizability.Operation {
	for i := range ops {
		ops[i].Call = ops[i].Call / (10 * time.Millisecond) * step
		ops[i].Return = ops[i].Call + 5*time.Millisecond
	}
	return ops
}

func TestASilentStreamFailsOnlyIfItsNodeWorks(t *testing.T) {
	lines := []string{`change {"a":"0"} = 1`, `watch {"after":0} = [{"position":1,"changes":{"a":"0"}}]`}
	for i := 2; i < 40; i++ {
		lines = append(lines, `change {"a":"`+strconv.Itoa(i)+`"} = `+strconv.Itoa(i), `watch {"after":1,"continues":`+strconv.Itoa(len(lines))+`} = []`)
	}
	ops := spread(script(lines...), 500*time.Millisecond)
	for i := range ops {
		ops[i].Call, ops[i].Return = ops[i].Call+500*time.Millisecond, ops[i].Return+500*time.Millisecond
	}
	scripted(t, Watches, "a stream neither went on nor ended", ops)
	for i := 0; i < len(ops); i += 2 {
		ops[i].Node = "n2"
	}
	scripted(t, Watches, "", ops)
}

func TestStreamsWithoutEventsOrWithInvalidMessagesDecideNothing(t *testing.T) {
	for want, lines := range map[string][]string{
		"no stream delivered an event": {`change {"a":"1"} = 1`, `watch {"after":0} = [{"position":1,"gap":true}]`},
		"must return a JSON array":     {`change {"a":"1"} = 1`, `watch {"after":0} = 7`},
		"must return its position":     {`change {"a":"1"}`, `watch {"after":0} = []`},
	} {
		if r := judged(t, Watches, script(lines...)); r.Verdict != linearizability.Undecided || !strings.Contains(r.Reason, want) {
			t.Errorf("the verdict is %s: %s; want UNKNOWN: %s", r.Verdict, r.Reason, want)
		}
	}
}
