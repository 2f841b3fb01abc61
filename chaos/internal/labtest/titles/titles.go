// Package titles checks that the title of a failed history of registers is true of the operations that are printed below it.
//
// It reads a story as a user does, and looks the printed operations up in the history. It shares no code with the packages that choose
// the title.
package titles

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/report"
	"raftlab/linearizability"
)

type operation = linearizability.Operation

// WantTrue fails t if a title of the run in dir claims more than its story shows, or if the verdict quotes another violation than the
// first title.
func WantTrue(t *testing.T, dir string) {
	t.Helper()
	run, err := report.Read(dir)
	if err != nil {
		t.Fatal(err)
	}

	for i, v := range run.Violations() {
		story := run.StoryOf(v)
		if v.Check.Name != verdict.LinearizableCheck || !strings.HasPrefix(story.Lead, "Key ") {
			continue
		}

		if err := check(story, run.History.Operations); err != nil {
			t.Errorf("%v:\n%s\n%s\n%s", err, story.Headline, story.Lead, strings.Join(story.Diagnosis.StoryLines(), "\n"))
		}
		if sentence := strings.TrimSuffix(strings.TrimPrefix(story.Lead, "Key "), "."); i == 0 && !strings.Contains(run.Reason, sentence) {
			t.Errorf("the story is about %q, but the verdict says %q", sentence, run.Reason)
		}
	}
}

// printed is what a story shows below its title.
type printed struct {
	wrong     operation
	wrongLine string      // among the events
	others    []operation // that have a line among the events
	ofKey     []operation // the whole history of the key
}

// claims has what the words of a title assert. Each title needs at least one row.
var claims = []struct {
	words  string
	isTrue func(printed) bool
}{
	{`(?i)\b(a|stale|later) read\b`, func(p printed) bool { return p.wrong.Kind == linearizability.Get }},
	{`stale|not visible|missed`, printed.missesSomething},
	{`compare-and-set succeeded`, func(p printed) bool { return p.wrong.Swapped }},
	{`compare-and-set was refused`, func(p printed) bool { return p.wrong.Kind == linearizability.CAS && !p.wrong.Swapped }},
	{`Two compare-and-set`, func(p printed) bool {
		return p.hasOther(func(op operation) bool { return op.Expect == p.wrong.Expect })
	}},
	{`follower served`, func(p printed) bool { return strings.Contains(p.wrongLine, p.wrong.Node+" (follower") }},
	{`leader served`, func(p printed) bool { return !strings.Contains(p.wrongLine, "(follower") }},
	{`acknowledged (a )?write`, func(p printed) bool { return wrote(p.wrong) || p.hasOther(wrote) }},
	{`acknowledged delete|deleted value`, func(p printed) bool { return p.hasOther(isDelete) }},
	{`was lost`, printed.losesWrite},
	{`never written`, func(p printed) bool { return !slices.ContainsFunc(p.ofKey, p.offersWhatWasFound) }},
	{`before (it|its expected value) was written`, func(p printed) bool { return p.hasOther(p.offersWhatWasFound) }},
	{`disappeared and came back`, func(p printed) bool { return p.hasOther(foundNothing) && p.hasOther(p.offersWhatWasFound) }},
	{`rejected write|reported a mismatch`, func(p printed) bool { return p.hasOther(wasRejected) }},
	{`applied twice`, func(p printed) bool { return p.hasOther(p.offersWhatWasFound) }},
	{`No order of the operations`, func(printed) bool { return true }},
}

func check(story report.Story, history []operation) error {
	p, err := read(story, history)
	if err != nil {
		return err
	}

	isChecked := false
	for _, c := range claims {
		words := regexp.MustCompile(c.words).FindString(story.Headline)
		if words != "" && !c.isTrue(p) {
			return fmt.Errorf("the operations don't bear out the words %q", words)
		}
		isChecked = isChecked || words != ""
	}

	if !isChecked {
		return errors.New("no row of the table of claims fits the title")
	}
	return nil
}

// read finds the operations of a story in the history, by their keys and times.
func read(story report.Story, history []operation) (p printed, err error) {
	fact := slices.IndexFunc(story.Facts, func(f report.Fact) bool { return strings.HasSuffix(f.Label, "wrong reply") })
	wrong := slices.IndexFunc(history, func(op operation) bool {
		who := fmt.Sprintf(" on %s by client %d at %s, called at %s,", op.Key, op.Client, op.Node, clock(op.Call))
		return fact >= 0 && strings.Contains(story.Facts[fact].Text, who) && strings.Contains(story.Lead, fmt.Sprintf("(#%d ", op.ID))
	})
	if wrong < 0 {
		return p, errors.New("the sentence below the title doesn't name the wrong reply")
	}
	p.wrong = history[wrong]

	for _, op := range history {
		if op.Key != p.wrong.Key {
			continue
		}
		p.ofKey = append(p.ofKey, op)

		switch line := lineOf(op, story.Diagnosis.StoryLines()); {
		case op.ID == p.wrong.ID:
			p.wrongLine = line
		case line != "":
			p.others = append(p.others, op)
		}
	}

	if p.wrongLine == "" {
		return p, fmt.Errorf("the events lack the wrong reply #%d", p.wrong.ID)
	}
	return p, nil
}

// lineOf returns the event that tells the reply or the call of an operation, or nothing.
func lineOf(op operation, events []string) string {
	for _, line := range slices.Backward(events) {
		hasTime := strings.HasPrefix(line, clock(op.Return)) || strings.HasPrefix(line, clock(op.Call))
		if hasTime && strings.Contains(line, fmt.Sprintf("%s %s", op.Kind, op.Key)) {
			return line
		}
	}
	return ""
}

func clock(d time.Duration) string { return fmt.Sprintf("%.3f s", d.Seconds()) }

func (p printed) hasOther(is func(operation) bool) bool { return slices.ContainsFunc(p.others, is) }

// missesSomething reports whether an operation that ended before the wrong one began had left or seen another value.
func (p printed) missesSomething() bool {
	return p.hasOther(func(op operation) bool {
		isRefusedSwap := p.wrong.Kind == linearizability.CAS && !p.wrong.Swapped
		return op.Before(&p.wrong) && (isRefusedSwap || left(op) != found(p.wrong))
	})
}

// losesWrite reports whether the wrong reply has a value from before a printed write, and no later operation finds that write's value.
func (p printed) losesWrite() bool {
	isInvented := found(p.wrong) != "" && !slices.ContainsFunc(p.ofKey, p.offersWhatWasFound)

	return !isInvented && p.hasOther(func(write operation) bool {
		comesBack := slices.ContainsFunc(p.ofKey, func(op operation) bool {
			return write.Value != "" && p.wrong.Before(&op) && found(op) == write.Value
		})
		return write.Kind != linearizability.Get && write.Call < p.wrong.Call && left(write) != found(p.wrong) && !comesBack
	})
}

func (p printed) offersWhatWasFound(op operation) bool {
	return op.Value != "" && op.Value == found(p.wrong)
}

// found returns the value that an operation has found, or nothing.
func found(op operation) string {
	switch {
	case op.Swapped:
		return op.Expect
	case op.Got != nil:
		return *op.Got
	}
	return ""
}

// left returns the value of the key after an operation, or nothing.
func left(op operation) string {
	if op.Kind == linearizability.Get {
		return found(op)
	}
	return op.Value
}

func isDelete(op operation) bool { return op.Kind == linearizability.Delete }

func foundNothing(op operation) bool { return op.Kind == linearizability.Get && op.Got == nil }

func wrote(op operation) bool {
	return op.Swapped || op.Outcome == linearizability.OK && (op.Kind == linearizability.Put || isDelete(op))
}

func wasRejected(op operation) bool {
	return op.Kind != linearizability.Get && op.Outcome != linearizability.Unknown && !wrote(op)
}
