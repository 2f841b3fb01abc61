package sequence

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/record/traffic"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
)

// play builds a scene. Its times are milliseconds.
type play struct{ Scene }

func millis(n int) time.Duration { return time.Duration(n) * time.Millisecond }

func newPlay() *play {
	p := &play{Scene{Interval: control.Interval{To: time.Minute}, Samples: map[string][]monitoring.Sample{}}}
	p.elect(0, "n1", 2)
	return p
}

func (p *play) elect(at int, node string, term uint64) {
	p.Elections = append(p.Elections, monitoring.Election{At: millis(at), Node: node, Term: term})
}

func (p *play) note(at int, kind Kind, text string) {
	p.Notes = append(p.Notes, Note{At: millis(at), Kind: kind, Text: text})
}

// request has one entry for each of the `terms`, from index 1.
func (p *play) request(sent, arrived int, from, to string, term int, terms ...uint64) {
	m := traffic.Message{From: from, To: to, Sent: millis(sent), Arrived: millis(arrived), Name: "append"}
	m.Fields = []traffic.Field{{Name: "term", Value: fmt.Sprint(term)}}
	for i, of := range terms {
		m.Entries = append(m.Entries, traffic.Span{Term: of, First: uint64(i + 1), Count: 1})
	}
	p.Traffic.Messages = append(p.Traffic.Messages, m)
}

func (p *play) latest() *traffic.Message { return &p.Traffic.Messages[len(p.Traffic.Messages)-1] }

// reply answers the latest request at once.
func (p *play) reply(arrived int, success bool) {
	request := p.latest()
	m := traffic.Message{From: request.To, To: request.From, Sent: request.Arrived, Arrived: millis(arrived), Name: "200 to " + request.Name}
	m.Answers = len(p.Traffic.Messages)
	m.Status = "200"
	m.Fields = []traffic.Field{{Name: "success", Value: fmt.Sprint(success)}}
	p.Traffic.Messages = append(p.Traffic.Messages, m)
}

func (p *play) wantRows(t *testing.T, want ...string) {
	t.Helper()
	var got []string
	for _, r := range p.Diagram().Rows[1:] {
		if r.Text != "" {
			line := fmt.Sprintln(r.At.Milliseconds(), r.Kind, r.From, strings.Join(r.To, ","), r.Text, r.Fate, r.Answer)
			got = append(got, strings.Join(strings.Fields(line), " "))
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestAHeldMessageHasItsArrowOnlyWhenItArrives(t *testing.T) {
	p := newPlay()
	p.request(10, 910, "n1", "n2", 2)
	p.request(20, 0, "n2", "n3", 2)
	p.request(30, 70_000, "n3", "n1", 2)
	p.note(900, Fault, "heal")

	p.wantRows(t,
		"10 undelivered n1 n2 append delayed",
		"20 undelivered n2 n3 append never delivered",
		"30 undelivered n3 n1 append delayed",
		"900 fault heal",
		"910 delivered n1 n2 append 0.9 s late")
}

func TestALostReplyDoesNotJoinItsRequest(t *testing.T) {
	p := newPlay()
	p.request(10, 11, "n1", "n2", 2)
	p.reply(0, true)
	p.wantRows(t, "11 delivered n1 n2 append", "11 undelivered n2 n1 200 to append never delivered")
}

func TestHeartbeatsAreFoldedUntilTheNextFault(t *testing.T) {
	p := newPlay()
	for at := 100; at <= 900; at += 100 {
		for _, follower := range []string{"n2", "n3"} {
			p.request(at, at+1, "n1", follower, 2)
			p.reply(at+2, true)
		}
	}
	p.note(450, Proof, "write")
	p.note(750, Fault, "delay")

	p.wantRows(t,
		"101 delivered n1 n2,n3 append ×4 success=true",
		"450 proof write",
		"750 fault delay",
		"801 delivered n1 n2,n3 append ×2 success=true",
		"60000 closing 12 more messages like those above, such as heartbeats")
}

// figure8 ends before the last leader's request.
func figure8() *play {
	p := newPlay()
	p.request(10, 0, "n1", "n2", 2, 1, 2)
	p.elect(1050, "n3", 3)
	p.request(1000, 0, "n3", "n2", 3, 1, 3)

	p.elect(2050, "n1", 4)
	p.request(2000, 2001, "n1", "n2", 4, 1, 2)
	p.reply(2002, true)
	p.Samples["n1"] = []monitoring.Sample{{At: millis(2100), Status: &harness.Status{Role: "leader", Term: 4, Commit: 2}}}
	p.elect(3050, "n3", 5)
	return p
}

func TestTheLogsOfFigure8ShowTheCommitAndTheOverwrite(t *testing.T) {
	p := figure8()
	p.request(3000, 3001, "n3", "n2", 5, 1, 3)
	p.reply(3002, true)

	want := map[string][3]Cell{
		"(a) n1 is the leader in term 2": {{Term: 2}, {}, {}},
		"(b) n3 is the leader in term 3": {{Term: 2}, {}, {Term: 3}},
		"(c) n1 is the leader in term 4": {{Term: 2, Committed: true}, {Term: 2}, {Term: 3}},
		"(d) n3 is the leader in term 5": {{Term: 2, Committed: true}, {Term: 3, Replaced: true}, {Term: 3}},
	}
	logs := p.Diagram().Logs
	if logs == nil || len(logs.Panels) != len(want) || len(logs.Columns) != 2 {
		t.Fatalf("got %+v", logs)
	}
	for _, panel := range logs.Panels {
		if got := [3]Cell{panel.Cells[0][1], panel.Cells[1][1], panel.Cells[2][1]}; got != want[panel.Title] {
			t.Errorf("%s: index 2 has %+v, want %+v", panel.Title, got, want[panel.Title])
		}
	}
}

func TestNoOverwriteIsDrawnWithoutProof(t *testing.T) {
	for name, end := range map[string]func(p *play){
		"no reply": func(p *play) { p.request(3000, 3001, "n3", "n2", 5, 1, 3) },
		"a refusal": func(p *play) {
			p.request(3000, 3001, "n3", "n2", 5, 1, 3)
			p.reply(3002, false)
		},
		"a snapshot in between": func(p *play) {
			p.request(2500, 2501, "n1", "n2", 4)
			p.latest().Name = "InstallSnapshot"
			p.reply(2502, true)
			p.request(3000, 3001, "n3", "n2", 5, 1, 3)
			p.reply(3002, true)
		},
	} {
		p := figure8()
		end(p)
		if logs := p.Diagram().Logs; logs != nil {
			t.Errorf("%s: got %+v", name, logs)
		}
	}
}

func TestALongDiagramKeepsTheViolationAndSaysWhatItLacks(t *testing.T) {
	p := newPlay()
	for i := 1; i < 500; i++ {
		p.request(100*i, 100*i+1, "n1", "n2", i)
	}
	p.request(50_000, 0, "n1", "n2", 500)
	p.note(25_000, Proof, "the wrong read")
	p.Traffic.Full = 55 * time.Second

	c := p.Diagram()
	if len(c.Rows) > clusterRowsMax+4 {
		t.Errorf("the diagram has %d rows", len(c.Rows))
	}
	page, err := c.HTML()
	for _, want := range []string{"the wrong read", "rows omitted", "1 rejected or undelivered message not shown", "filled up at 55.000 s"} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the page lacks %q: %v", want, err)
		}
	}
}

func TestAStoredDiagramLooksTheSameAndItsNamesStayText(t *testing.T) {
	p := figure8()
	p.request(3000, 3001, "<script>", "n2", 5, 1, 3)
	p.latest().Name = "<script>"
	p.reply(3002, true)
	want, _ := p.Diagram().HTML()

	var stored Cluster
	text, _ := json.Marshal(p.Diagram())
	if err := json.Unmarshal(text, &stored); err != nil {
		t.Fatal(err)
	}
	got, err := stored.HTML()
	if err != nil || got != want || strings.Contains(string(got), "<script") || !strings.Contains(string(got), "&lt;script") {
		t.Errorf("%v: got\n%s\nwant\n%s", err, got, want)
	}
}
