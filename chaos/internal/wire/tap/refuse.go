package tap

import (
	"fmt"
	"time"

	"raftlab/chaos/internal/wire/protocol"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/backend/containers"
)

// This file answers requests with errors, in the name of their server. The message of the step gets the first one. Equal messages get the
// others, be they retries, polls, or the steps of further requests.

// retryWait is the time in which a worker may retry the job of the first request. A further request would take errors away from it.
const retryWait = 3 * time.Second

// outage is the state of the fault `refuse`. Listener.mu guards it.
type outage struct {
	strike steps.Strike // its Times are those that are left
	queue  []*refusal   // that have no reply yet
}

// refusal is a request that the Tap holds until it has its error.
type refusal struct {
	protocol.Refusal
	passing

	held   int    // bytes of the client
	asked  bool   // the server has got Refusal.Instead
	answer []byte // to that, which the Tap holds
}

// holds reports whether a piece belongs to a request that gets an error.
func (o *outage) holds(p passing, piece containers.Piece) bool {
	if o == nil || !p.fromClient {
		return false
	}
	if r := p.conn.refusal; r != nil && r.Closes {
		r.held += len(piece.Data)
		r.Rest = p.Rest
		return true
	}

	code := o.strike.ErrorAmong(p.Errors)
	if p.kind() != o.strike.Kind || code == "" || o.strike.Times == 0 {
		return false
	}

	r := &refusal{Refusal: p.conn.decoder.Refuse(piece.Data, code), passing: p, held: len(piece.Data)}
	p.conn.refusal = r
	o.queue = append(o.queue, r)
	o.strike.Times--
	return true
}

// takesAnswer reports whether a piece answers the lab, and not the client.
func (r *refusal) takesAnswer(p containers.Piece) bool {
	if r == nil || !r.asked || p.FromClient {
		return false
	}
	r.answer = append(r.answer, p.Data...)
	return true
}

func (m *moment) Refuse() error {
	requests := &row{moment: m, latest: m.first}
	defer requests.finish()

	refused := 0
	for r := m.nextRefusal(requests); r != nil; r = m.nextRefusal(requests) {
		m.Application.Hit([]string{r.sender.container, r.receiver.container}, false)
		replied, err := m.giveError(r)
		if err != nil {
			return err
		}
		if replied {
			refused++
		}
		requests.refusedAt = time.Now()
	}

	evidence := "not executed, and answered with the error " + m.Strike.ErrorAmong(m.hit.Errors)
	if refused > 1 {
		evidence += fmt.Sprintf(", %d times in %v", refused, m.lasted())
	}
	m.mark(evidence)
	m.hit.missed = refused == 0
	return nil
}

// nextRefusal returns nil when the outage is over.
func (m *moment) nextRefusal(requests *row) (next *refusal) {
	o := m.trace.outage
	for {
		isOver := false
		m.await(m.uncancelled, m.Strike.Within, func() bool {
			if m.ctx.Err() != nil || time.Since(m.hit.at) >= m.Strike.Within {
				o.strike.Times = 0
			}
			if len(o.queue) > 0 {
				next = o.queue[0]
				o.queue = o.queue[1:]
			}
			isOver = o.strike.Times == 0
			return next != nil || isOver || requests.isDue()
		})

		if next != nil || isOver {
			return next
		}
		requests.add()
	}
}

// giveError reports whether the client has got the error. If the server does not play its part, it resets the connection.
func (m *moment) giveError(r *refusal) (replied bool, _ error) {
	c := r.conn
	if err := m.discardBody(r); err != nil {
		return false, err
	}
	if len(r.Instead) > 0 {
		m.locked(func() { r.asked = true })
		if err := m.tap.Replace(m.uncancelled, c.id, true, 0, r.Instead); err != nil {
			return false, err
		}
	}

	reply := containers.Piece{Conn: c.id}
	m.await(m.ctx, steps.Brief, func() bool {
		reply.Data = r.Reply(r.answer)
		if reply.Data == nil {
			return c.serverEnded
		}

		m.trace.markRepeat(r)
		r.asked = false
		c.withheld = r.Closes
		m.Listener.decode(c, reply)
		return true
	})
	if reply.Data == nil {
		return false, m.sever(c, true)
	}

	// The request stays held until its reply is on the way, so that the reply to a later one cannot come first.
	if err := m.tap.Replace(m.uncancelled, c.id, false, len(r.answer), reply.Data); err != nil {
		return false, err
	}
	if r.Closes {
		return true, m.sever(c, false)
	}
	return true, m.tap.Replace(m.uncancelled, c.id, true, r.held, nil)
}

// markRepeat keeps a refused retry from looking executed in the diagram.
func (t *trace) markRepeat(r *refusal) {
	i, has := t.lineOn[r.conn]
	if has && t.hit.line < i && i < len(t.lines) && t.lines[i].Message == r.Name {
		t.lines[i].Note = "refused too"
	}
}

// discardBody takes the rest of a request, as its server would. A client that still writes would get a reset in place of the error.
func (m *moment) discardBody(r *refusal) error {
	for began := time.Now(); time.Since(began) < restMax; {
		size := 0
		m.await(m.ctx, restGapMax, func() bool {
			if r.Rest == protocol.NoRest {
				return true
			}
			size, r.held = r.held, 0
			return size > 0
		})
		if size == 0 {
			return nil
		}

		if err := m.tap.Replace(m.uncancelled, r.conn.id, true, size, nil); err != nil {
			return err
		}
	}
	return nil
}

// row executes one request after the other during an outage.
type row struct {
	*moment
	latest    *execution // nil in the background
	refusedAt time.Time  // of the latest error
}

// isDue reports whether the next error needs a further request. It needs the lock of the Listener.
func (r *row) isDue() bool {
	if r.latest == nil || !r.latest.ended || !r.refusedAt.After(r.latest.began) {
		return false
	}
	mayRetry := r.latest == r.first && r.latest.Problem == "" && time.Since(r.refusedAt) < retryWait
	return !mayRetry
}

func (r *row) add() {
	r.finish()
	r.latest = r.begin(r.ctx, r.trace, r.request.Name, r.requestLimit())
}

// finish leaves the first request to the trial.
func (r *row) finish() {
	if r.latest != r.first {
		r.finishRequest(r.ctx, r.trace, r.latest)
	}
}
