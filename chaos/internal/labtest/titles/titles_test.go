package titles

import (
	"testing"
	"time"

	"raftlab/chaos/internal/page/report"
	"raftlab/chaos/internal/story/diagnosis"
	"raftlab/linearizability"
)

func TestOnlyTheTitlesThatFitAStaleReadPass(t *testing.T) {
	op := func(id int64, kind linearizability.Kind, value string) operation {
		at := time.Duration(id) * time.Second
		op := operation{ID: id, Node: "n1", Key: "k", Kind: kind, Value: value, Call: at, Return: at, Outcome: linearizability.OK}
		if kind == linearizability.Get {
			op.Value = ""
			op.Got = &value
		}
		return op
	}
	history := []operation{op(1, linearizability.Put, "a"), op(2, linearizability.Put, "b"), op(3, linearizability.Get, "a"), op(4, linearizability.Get, "b")}

	story := report.Story{
		Lead:  "Key k: get (#3 at n1) returned a although put b (#2 at n1) was acknowledged.",
		Facts: []report.Fact{{Label: "① wrong reply", Text: "Get on k by client 0 at n1, called at 3.000 s, returned a."}},
	}
	story.Diagnosis.Story = []diagnosis.Line{
		{At: 2 * time.Second, Text: "n1 (leader) acknowledges put k = b"},
		{At: 3 * time.Second, Text: "n1 (leader) returns a for get k: wrong reply"},
	}

	for title, isTrue := range map[string]bool{
		"The leader served a stale read.":                            true,
		"An acknowledged write was not visible to a later read.":     true,
		"A follower served a stale read.":                            false,
		"An acknowledged write was lost.":                            false,
		"A read returned a deleted value.":                           false,
		"A read returned a value that was never written.":            false,
		"A rejected write took effect.":                              false,
		"A compare-and-set succeeded although the key had no value.": false,
		"A title that nobody has checked.":                           false,
	} {
		story.Headline = title
		if err := check(story, history); (err == nil) != isTrue {
			t.Errorf("%s: got %v", title, err)
		}
	}
}
