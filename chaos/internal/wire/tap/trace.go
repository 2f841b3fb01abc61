package tap

import (
	"slices"
	"time"

	"raftlab/chaos/internal/wire/protocol"
	"raftlab/chaos/internal/wire/steps"
)

// passing is a message on its way.
type passing struct {
	protocol.Message
	conn             *conn
	fromClient       bool
	sender, receiver place
	piece            []byte // the Tap uses it again when See has returned, so a hit has a copy
}

func (p passing) kind() steps.Kind {
	return steps.Kind{Sender: p.sender.service, Receiver: p.receiver.service, Message: p.Name}
}

// trace follows one request. Listener.mu guards it.
type trace struct {
	began time.Time
	idle  map[steps.Kind]bool // see steps.Catalog
	anyID bool                // it follows all requests
	ids   []int64             // of the request, and of a second one
	// starting is the container whose start it follows in place of a request.
	starting string

	lines   []steps.Line
	lineOn  map[*conn]int  // the latest one of each connection
	ends    []steps.Line   // of the requests
	own     []steps.Listed // the messages of the request, without the name of the request
	counts  map[steps.Kind]int
	writes  map[steps.Kind]int // the durable ones among them
	latest  map[steps.Kind]time.Time
	last    time.Time           // of the latest one
	longest time.Duration       // between two of them
	calls   map[*conn]time.Time // when they have sent a request that has no answer yet
	wake    wake

	strike *steps.Strike // nil if it only watches
	hit    *hit          // nil until the step has come
	outage *outage       // nil unless it has come for steps.Refuse
}

// hit is the message of the step of a trial.
type hit struct {
	passing
	at   time.Time
	line int // in trace.lines

	missed    bool // the fault could not take effect
	gaveUp    bool // a caller of the request waits no more
	abandoned bool // an end has given up the connection of the message

	// The victim of a kill or a pause goes on until the backend has stopped it. The Tap holds all that it sends meanwhile, so for the others
	// it has stopped at the step.
	victim    string
	silenced  bool
	held      []*conn
	continued bool // the victim has tried to go on with the request

	awaitsRest bool // further pieces of the message still pass
	lastPiece  time.Time
}

const (
	linesMax = 400
	// A loop may send one kind of message a thousand times. Its first rounds stand for all.
	nthMax = 3
	// Opaque messages of one size are mostly no loop, and the last of them may be the COMMIT.
	opaqueNthMax = 12
)

func newTrace(idle map[steps.Kind]bool, strike *steps.Strike) *trace {
	now := time.Now()
	return &trace{
		began: now, last: now, idle: idle, strike: strike, wake: newWake(),
		lineOn: map[*conn]int{}, counts: map[steps.Kind]int{}, latest: map[steps.Kind]time.Time{}, calls: map[*conn]time.Time{},
		writes: map[steps.Kind]int{},
	}
}

// follow adds a message, and reports whether the Tap must hold it back.
func (t *trace) follow(p passing) (hold bool) {
	own := t.owns(p)
	if h := t.hit; h != nil && h.silenced && !h.continues(p) && p.sender.container == h.victim {
		h.continued = h.continued || own || p.conn == h.conn
		if !slices.Contains(h.held, p.conn) {
			h.held = append(h.held, p.conn)
		}
		return true
	}

	if !p.fromClient {
		delete(t.calls, p.conn)
	}
	if p.Name == "" {
		t.completeLine(p)
		return false
	}

	nth := 0
	if own && (t.starting == "" || isStepOfStart(p.fromClient, p.Message)) {
		nth = t.count(p)
	}
	if t.awaits(p.kind(), nth) && t.strike.IsPossibleWith(p.Errors) {
		return t.noteHit(p)
	}
	if own {
		t.lineOn[p.conn] = len(t.lines)
		t.add(t.lineOf(p))
	}
	return false
}

// completeLine gives a message the id that has come only in its body.
func (t *trace) completeLine(p passing) {
	i, has := t.lineOn[p.conn]
	if has && i < len(t.lines) && t.lines[i].ID == 0 {
		t.lines[i].ID = p.ID
	}
}

// owns reports whether a message belongs to the request, and not to the background.
func (t *trace) owns(p passing) bool {
	if t.starting != "" {
		return t.ofStart(p)
	}

	c := p.conn
	hasID := slices.Contains(t.ids, p.ID)
	// The job of an earlier request may come again. If each trial struck it, a correct queue would give it up.
	isForeign := p.ID != 0 && !hasID && !t.anyID
	isNew := p.Name != "" && !t.idle[p.kind()] && !isForeign
	inOwnTransaction := p.Transaction != 0 && p.Transaction == c.ownTransaction
	answersOwn := p.Reply && c.ownRequest
	isCertain := hasID || isNew || inOwnTransaction || answersOwn
	own := isCertain || (!isForeign && t.inWake(p))

	if own {
		t.wake.add(p, !isCertain)
	}
	if own && p.Transaction != 0 {
		c.ownTransaction = p.Transaction
	}
	if p.Name != "" && !p.Reply {
		c.ownRequest = own
	}
	return own
}

// count notes a message of the request, and returns its number among those of its kind.
func (t *trace) count(p passing) (nth int) {
	t.longest = max(t.longest, time.Since(t.last))
	t.last = time.Now()
	if p.fromClient && !p.Reply {
		t.calls[p.conn] = t.last
	}

	kind := p.kind()
	t.counts[kind]++
	t.latest[kind] = t.last
	nth = t.counts[kind]
	isEarly := nth <= nthMax || (p.Opaque && nth <= opaqueNthMax)
	isEarlyWrite := p.Durable && t.writes[kind] < nthMax // the COMMIT that writes may follow many that have only read
	if p.Durable {
		t.writes[kind]++
	}

	if isEarly && len(t.own) < linesMax || isEarlyWrite && len(t.own) < 2*linesMax {
		t.own = append(t.own, listed(steps.Step{Kind: kind, Nth: nth}, p.Message))
	}
	return nth
}

func listed(step steps.Step, m protocol.Message) steps.Listed {
	return steps.Listed{
		Step: step, Meaning: m.Meaning, Reply: m.Reply, Durable: m.Durable, Opaque: m.Opaque, InTransaction: m.Transaction != 0, Errors: m.Errors,
	}
}

func (t *trace) awaits(kind steps.Kind, nth int) bool {
	if t.strike == nil || t.hit != nil {
		return false
	}
	return kind == t.strike.Kind && (nth == t.strike.Nth || t.strike.InBackground())
}

func (t *trace) noteHit(p passing) (hold bool) {
	p.piece = slices.Clone(p.piece)
	t.hit = &hit{passing: p, at: time.Now(), line: len(t.lines)}
	t.lines = append(t.lines, t.lineOf(p))

	t.hit.victim = t.strike.Fault.Type().Victim.Of(p.sender.container, p.receiver.container)
	t.hit.silenced = t.hit.victim != ""
	t.hit.awaitsRest = p.Rest != protocol.NoRest
	t.hit.lastPiece = t.hit.at
	if t.strike.Fault == steps.Refuse {
		t.outage = &outage{strike: *t.strike}
	}
	return !t.hit.silenced
}

// timeoutMin tells a caller that gives up from one that says goodbye and closes its connection.
const timeoutMin = 100 * time.Millisecond

func (t *trace) noteEnd(c *conn, byClient bool) {
	called, calls := t.calls[c]
	delete(t.calls, c)
	h := t.hit
	if h == nil {
		return
	}

	if c == h.conn && byClient == h.fromClient && h.awaitsRest { // a body without a length ends with its connection
		h.Rest = protocol.NoRest
		h.awaitsRest = false
	}
	h.gaveUp = h.gaveUp || (byClient && calls && time.Since(called) > timeoutMin)

	// A server may close after each reply, and so may a client that has got one.
	isHeld := h.victim == ""
	isUsual := !h.fromClient && (!byClient || !isHeld)
	h.abandoned = h.abandoned || (c == h.conn && !isUsual)
}

func (t *trace) lineOf(p passing) steps.Line {
	line := steps.Line{At: time.Since(t.began), Sender: p.sender.container, Receiver: p.receiver.container, Message: p.Name}
	line.Reply = p.Reply
	line.Answer = p.Answer
	line.Setup = p.Setup
	line.ID = p.ID
	return line
}

func (t *trace) add(line steps.Line) {
	if len(t.lines) < linesMax {
		t.lines = append(t.lines, line)
	}
}

func (t *trace) note(text string) { t.add(steps.Line{At: time.Since(t.began), Note: text}) }
