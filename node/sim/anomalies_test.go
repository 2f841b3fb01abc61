package sim

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestTheTitleOfAViolationNamesItsAnomaly(t *testing.T) {
	all := slices.Concat(ledgerViolations, messageViolations, diskViolations, keyViolations)
	for name, want := range map[string]string{
		"a repeated request is applied twice":                                      "Write applied twice: n1 executed",
		"a failed write takes effect later":                                        "Rejected write took effect: call 3",
		"a node acknowledges a write that no node has applied":                     "Lost write: ",
		"a write gets an index that was committed before the write began":          "Write ordered before its invocation: ",
		"a read gets a read index below the commit index at the start of the read": "Stale read: ",
		"two nodes apply different entries at the same index":                      "Divergent replicas: ",
		"two nodes lead in the same term":                                          "Split brain: ",
		"a node sends its vote before the vote is on its disk":                     "Acknowledged before fsync: ",
		"a watch skips a change":                                                   "Missed watch event: ",
	} {
		t.Run(name, func(t *testing.T) {
			v := all[slices.IndexFunc(all, func(v violation) bool { return v.name == name })]
			if f := v.run(t); f == nil || !strings.HasPrefix(f.Title, want) {
				t.Errorf("the run ended with %#v, want a title that begins with %q", f, want)
			}
		})
	}
}

// A follower misses so many entries that it needs a snapshot, and its disk takes no new file after the faults have ended.
func TestALivenessFailureQuotesTheRepeatedErrorOfTheStuckNode(t *testing.T) {
	p, err := ParsePlan(strings.Replace(smallPlan, "fault 500ms crash leader for 100ms", "snapshot 5\ntail 1\nfault 1ms isolate slot3 for 1s", 1))
	if err != nil {
		t.Fatal(err)
	}
	picture := &Picture{}
	w := newWorld(p, Options{Picture: picture})
	w.begin()
	healed(func(w *world) {
		stuck := w.cluster.at(2)
		stuck.announce() // it writes a file too
		stuck.fs.full = true
	})(w)
	w.runToEnd()

	story := strings.Join(picture.Story(w.result()), "\n")
	want := `n3 has failed \d+ times to store the leader's snapshot since the faults ended: .*no space left on device\n.*violation: n3 `
	if !regexp.MustCompile(want).MatchString(story) {
		t.Errorf("the run ended with %v, and its story is:\n%s", w.failure, story)
	}
}

func TestOnlyAnErrorThatKeepsComingBackIsQuoted(t *testing.T) {
	type failures struct {
		task  task
		times int
		at    time.Duration
	}
	for name, c := range map[string]struct {
		failures []failures
		want     string
	}{
		"a rare error":                 {[]failures{{"start", repeatsMin - 1, liveWithin}}, ""},
		"an error that has ended":      {[]failures{{"start", 50, time.Second}}, ""},
		"only errors of clients":       {[]failures{{servingClients, 50, liveWithin}}, "50 times to serve a client"},
		"a cause among its many signs": {[]failures{{servingClients, 50, liveWithin}, {"start", 4, liveWithin}}, "4 times to start"},
	} {
		m := &node{}
		for _, f := range c.failures {
			for range f.times {
				m.errors.add(f.task, errIO, f.at)
			}
		}
		if got := quoteRepeatedError([]*node{m}, liveWithin); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: the quote is %q, want %q", name, got, c.want)
		}
	}
}
