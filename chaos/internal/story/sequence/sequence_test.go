package sequence

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"raftlab/chaos/internal/wire/steps"
)

func call(sender, message string, id int64) steps.Line {
	return steps.Line{Sender: sender, Receiver: "db", Message: message, ID: id}
}

// lateCommit returns a request whose COMMIT is held back, and that goes on with `then`.
func lateCommit(then ...steps.Line) Pair {
	usual := []steps.Line{call("api-1", "INSERT", 7), call("api-1", "COMMIT", 0)}
	commit := steps.Step{Kind: steps.Kind{Sender: "api", Receiver: "db", Message: "COMMIT"}, Nth: 1}

	lines := slices.Concat(usual, then)
	lines[1].Fault = true
	lines[1].Note = "held back"
	return Pair{Strike: steps.NewStrike(commit, steps.Late), Lines: lines, Usual: usual, Services: []string{"api", "db"}}
}

func drawn(t *testing.T, p Pair) string {
	t.Helper()
	page, err := p.HTML()
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

func TestOnlyAMessageThatTheSameRequestRepeatsIsMarkedAsRepeated(t *testing.T) {
	for name, c := range map[string]struct {
		then steps.Line
		want bool
	}{
		"another replica repeats it": {call("api-2", "INSERT", 7), true},
		"another request sends it":   {call("api-2", "INSERT", 8), false},
		"it has no id":               {call("api-2", "COMMIT", 0), false},
		"another service sends it":   {call("worker", "INSERT", 7), false},
	} {
		if got := strings.Contains(drawn(t, lateCommit(c.then)), "· sent again"); got != c.want {
			t.Errorf("%s: marked is %v, want %v", name, got, c.want)
		}
	}
}

func TestALongRequestIsFoldedButKeepsItsNotesAndCountsEachMessage(t *testing.T) {
	filler := slices.Repeat([]steps.Line{call("api-1", "SELECT", 0), {Sender: "db", Receiver: "api-1", Message: "reply to SELECT"}}, 100)
	p := lateCommit(slices.Concat(filler, []steps.Line{{Note: "COMMIT arrives"}}, filler, []steps.Line{call("api-2", "INSERT", 7)})...)
	p.Lines = slices.Concat(filler, p.Lines)
	p.Usual = slices.Concat(filler, p.Usual)

	page := drawn(t, p)
	first, _, _ := strings.Cut(page, "</svg>")
	for _, want := range []string{"✕ held back", "COMMIT arrives", "· sent again"} {
		if !strings.Contains(first, want) {
			t.Errorf("the diagram lacks %q", want)
		}
	}

	messages := strings.Count(first, `class="label"`) + strings.Count(first, `class="answer"`)
	if messages > 50 {
		t.Errorf("the diagram has %d arrows", messages)
	}
	for _, fold := range regexp.MustCompile(`⋯ (\d+) messages`).FindAllStringSubmatch(first, -1) {
		n, _ := strconv.Atoi(fold[1])
		messages += n
	}
	if want := len(p.Lines) - 1; messages != want {
		t.Errorf("the arrows and folds stand for %d messages, want %d", messages, want)
	}
}

func TestTheStruckMessageIsLevelWithTheSameStepWithoutTheFault(t *testing.T) {
	p := lateCommit()
	p.Lines = slices.Insert(p.Lines, 0, call("api-1", "PING", 0))

	rows := regexp.MustCompile(`class="(?:struck|counterpart)" transform="(.*?)"`).FindAllStringSubmatch(drawn(t, p), -1)
	if len(rows) != 2 || rows[0][1] != rows[1][1] {
		t.Errorf("the two rows are %q", rows)
	}
}

func TestAnyPartOfARequestCanBeDrawn(t *testing.T) {
	whole := lateCommit(steps.Line{Note: "api-1 starts again"}, steps.Line{Sender: "db", Receiver: "db", Message: "PING"})
	for i := range 30 {
		whole.Lines = append(whole.Lines, call(fmt.Sprint("service", i), "INSERT", 7))
	}

	for from := range 5 {
		for _, to := range []int{from, from + 1, len(whole.Lines)} {
			p := Pair{Lines: whole.Lines[from:to]}
			if page := drawn(t, p); strings.Count(page, "<svg") != min(1, to-from) || strings.Contains(page, "%!") {
				t.Errorf("the lines %d to %d give\n%s", from, to, page)
			}
		}
	}
}
