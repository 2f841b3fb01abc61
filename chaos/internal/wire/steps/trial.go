package steps

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/wire/protocol"
)

// Processes ends and continues the processes of containers. Each method returns when the backend has confirmed the effect.
type Processes interface {
	Kill(ctx context.Context, container string) error
	Start(ctx context.Context, container string) error
	Pause(ctx context.Context, container string) error
	Resume(ctx context.Context, container string) error
}

// Trial is what became of a Strike.
type Trial struct {
	Number int    `json:"fault"` // in the schedule
	Strike Strike `json:"strike"`

	Struck   int      `json:"struck"`             // how often; zero if no request has reached the step
	Evidence string   `json:"evidence,omitempty"` // of the first strike, or why there was none
	Ends     []string `json:"ends,omitempty"`     // the containers that have sent and received the message

	// Cut means that the lab has given up, because the application did not work. Overtaken means that a container has restarted by itself
	// between this trial and its check, which may have repaired its damage.
	Cut       bool `json:"cut,omitempty"`
	Overtaken bool `json:"overtaken,omitempty"`
	// Hung is the container that has not given up a silent connection.
	Hung string `json:"hung,omitempty"`

	Requests []Execution `json:"requests,omitempty"`
	Lines    []Line      `json:"lines,omitempty"` // of the first strike; a run keeps them only if it may have done harm
}

// HasActed reports whether the trial may have done harm. One at a start kills its sender before it knows whether the step will come.
func (t Trial) HasActed() bool { return t.Struck > 0 || t.Strike.AtStart() && len(t.Ends) > 0 }

// Execution is one request of a trial.
type Execution struct {
	ID      int64  `json:"id"`
	Problem string `json:"problem,omitempty"` // empty after a success
}

// NamedIn reports whether a text, such as the output of an invariant, has the id of a request of the trial.
func (t Trial) NamedIn(text string) bool {
	return slices.ContainsFunc(t.Requests, func(e Execution) bool { return strings.Contains(text, strconv.FormatInt(e.ID, 10)) })
}

// Line is a line of a sequence diagram: a message between two containers, or only a note.
type Line struct {
	At       time.Duration   `json:"at_ns"` // since the request began
	Sender   string          `json:"sender,omitempty"`
	Receiver string          `json:"receiver,omitempty"`
	Message  string          `json:"message,omitempty"`
	Reply    bool            `json:"reply,omitempty"`
	Answer   protocol.Answer `json:"answer,omitzero"`
	Setup    bool            `json:"setup,omitempty"` // a login or a handshake
	ID       int64           `json:"id,omitempty"`    // of the request, if the message has it

	Note  string `json:"note,omitempty"`  // such as "held back for 2s", or "api-1 starts again"
	Fault bool   `json:"fault,omitempty"` // the note says what the lab has broken
}

// Diagram returns the lines around the fault as text. It leaves out the replies and logins that have no note.
func Diagram(lines []Line) []string {
	const before, after = 5, 12

	lines = slices.DeleteFunc(slices.Clone(lines), func(l Line) bool { return (l.Reply || l.Setup) && l.Note == "" })
	isFault := func(l Line) bool { return l.Fault }
	if struck := slices.IndexFunc(lines, isFault); struck >= 0 {
		lines = foldOthers(lines, lines[struck].ID)
	}
	struck := max(0, slices.IndexFunc(lines, isFault))
	lines = lines[max(0, struck-before):min(len(lines), struck+after+1)]

	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for _, l := range lines {
		arrow := ""
		if l.Message != "" {
			arrow = l.Sender + " → " + l.Receiver
		}
		note := l.Note
		if l.Fault {
			note = "✗ " + note
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", humanize.Printable(arrow), humanize.Printable(l.Message), humanize.Printable(note))
	}
	table.Flush()

	var rows []string
	for row := range strings.Lines(text.String()) {
		rows = append(rows, strings.TrimRight(row, " \n"))
	}
	return rows
}

// foldOthers replaces the messages of each other request by one note, if the struck message has shown its id.
func foldOthers(lines []Line, id int64) (folded []Line) {
	var others []int64
	for _, l := range lines {
		switch {
		case id == 0 || l.ID == 0 || l.ID == id:
			folded = append(folded, l)
		case !slices.Contains(others, l.ID):
			others = append(others, l.ID)
			folded = append(folded, Line{Note: fmt.Sprintf("request %d runs meanwhile", l.ID)})
		}
	}
	return folded
}
