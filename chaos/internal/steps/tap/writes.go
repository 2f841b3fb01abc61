package tap

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"raftlab/chaos/internal/steps"
	"raftlab/chaos/internal/steps/protocol"
)

// This file needs no invariant. After a fault, a request should have added to the stores what it adds without one. A difference is only a
// suspicion, because an audit table may rightly get two rows.

// writes are those that carry the id of one single request.
type writes struct {
	stored  map[steps.Kind]int
	inDoubt map[steps.Kind]bool
	senders map[steps.Kind]string // the kinds have none, because another service may repair a write
	merged  bool                  // a statement had its id after another one, so it may have been stored under that
}

func newWrites() *writes {
	return &writes{stored: map[steps.Kind]int{}, inDoubt: map[steps.Kind]bool{}, senders: map[steps.Kind]string{}}
}

func (l *Listener) kindOf(c *conn, w protocol.Write) steps.Kind {
	return steps.Kind{Receiver: l.placeOf(c.server).service, Message: w.Name}
}

var nineDigits = regexp.MustCompile(`\d{9}`)

// noteMerged looks for further ids in a message, of which the decoder names only the first. A consumer may write several jobs at once.
func (l *Listener) noteMerged(data []byte, first int64) {
	for _, digits := range nineDigits.FindAll(data, -1) {
		id, _ := strconv.ParseInt(string(digits), 10, 64)
		if request := l.writes[id]; request != nil && id != first {
			request.merged = true
		}
	}
}

func (l *Listener) noteStored(c *conn, stored []protocol.Write) {
	for _, w := range stored {
		if request := l.writes[w.ID]; request != nil && w.Adds {
			request.stored[l.kindOf(c, w)]++
			request.senders[l.kindOf(c, w)] = l.placeOf(c.client).service
		}
	}
}

func (l *Listener) noteInDoubt(c *conn) {
	unanswered := c.unanswered
	if !c.withheld {
		unanswered = c.decoder.InDoubt()
	}

	for _, w := range unanswered {
		if request := l.writes[w.ID]; request != nil {
			request.inDoubt[l.kindOf(c, w)] = true
		}
	}
}

// storedByAll returns the writes that each of these requests has stored equally often.
func (l *Listener) storedByAll(ids []int64) (all []steps.Stored) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(ids) < 2 {
		return nil
	}

	for kind, times := range l.writes[ids[0]].stored {
		differs := func(id int64) bool { return l.writes[id].stored[kind] != times }
		if !slices.ContainsFunc(ids, differs) {
			usual := steps.Stored{Kind: kind, Times: times}
			usual.Sender = l.writes[ids[0]].senders[kind]
			all = append(all, usual)
		}
	}
	slices.SortFunc(all, func(a, b steps.Stored) int {
		return cmp.Or(cmp.Compare(a.Message, b.Message), cmp.Compare(a.Sender, b.Sender), cmp.Compare(a.Receiver, b.Receiver))
	})
	return all
}

// Difference is a write that a request of a trial has stored more or less often than usual.
type Difference struct {
	Service string // that has sent it
	Text    string // the same for each request, with the invariant that would check it
}

// Differences compares the writes of a trial with those without faults. `finished` says that the project has had the time for all its work.
func (p *Project) Differences(trial steps.Trial, finished bool) (found []Difference) {
	l := p.Listener
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, c := range l.conns {
		l.noteInDoubt(c)
	}
	sawAll := finished && l.gaps == 0 && l.failure == nil
	request, _ := p.Catalog.Request(trial.Strike.Request)

	for _, usual := range request.Stored {
		kind := steps.Kind{Receiver: usual.Receiver, Message: usual.Message}
		var more, fewer bool
		for _, e := range trial.Requests {
			w := l.writes[e.ID]
			if w == nil {
				continue
			}

			isCertain := !w.inDoubt[kind] && !w.merged
			more = more || w.stored[kind] > usual.Times
			fewer = fewer || (e.Problem == "" && w.stored[kind] < usual.Times && isCertain)
		}

		if more {
			found = append(found, Difference{usual.Sender, storedTwice(usual.Kind)})
		}
		if fewer && sawAll {
			found = append(found, Difference{usual.Sender, notStored(usual.Kind)})
		}
	}
	return found
}

func storedTwice(write steps.Kind) string {
	check := "a command that prints each id whose count is too high"
	if table, isSQL := strings.CutPrefix(write.Message, "INSERT INTO "); isSQL {
		check = fmt.Sprintf("select ID_COLUMN from %s group by 1 having count(*) > 1", table)
	}
	return fmt.Sprintf("has stored a write twice for one request: %s has confirmed %s more often than without faults; "+
		"an invariant in `always` would check it, such as: %s", write.Receiver, write.Message, check)
}

func notStored(write steps.Kind) string {
	check := "a command that prints each accepted id that lacks this write"
	if table, isSQL := strings.CutPrefix(write.Message, "INSERT INTO "); isSQL {
		check = fmt.Sprintf("select id from ACCEPTED except select ID_COLUMN from %s", table)
	}
	return fmt.Sprintf("has not stored a write of a request that was answered with success: %s has not confirmed %s until the end of the run; "+
		"an invariant in `eventually` would check it, such as: %s", write.Receiver, write.Message, check)
}
