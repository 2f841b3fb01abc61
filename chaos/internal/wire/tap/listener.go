// Package tap follows the messages of a live application, and strikes at them. It is the same for virtual time and for containers, which
// only offer a containers.Tap.
//
// A Listener decodes all connections for the whole run. It tells package watch what the services send by themselves (background.go),
// and which connections it cannot read (blind.go).
//
// While a single request runs, the Listener also keeps a trace (trace.go). A message belongs to the request if the idle project does not send
// it, if it has the id of the request, or if it answers such a message or is in its transaction. An opaque one may also belong to it
// by its time (opaque.go). A Project lists the steps from some traces without faults (list.go). For a trial, it holds back the message of one
// step (trial.go), and then decides its fate (moment.go). The durable writes of a start are steps too (start.go).
//
// For all requests, also those of the steady load, the Listener keeps the writes that carry their ids (writes.go). It compares them with
// those without faults (differences.go).
package tap

import (
	"cmp"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"raftlab/chaos/internal/wire/protocol"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/backend/containers"
)

// Listener implements containers.Listener. A backend calls See with its own lock held, so no method calls the Tap while it holds mu.
type Listener struct {
	mu      sync.Mutex
	tap     containers.Tap
	failure error // why it sees nothing, or nothing more

	conns  map[uint64]*conn
	gone   map[uint64]bool // the connections that it follows no more, although one end may still write into them
	swept  time.Time
	places map[netip.Addr]place
	ids    idRange
	sent   map[netip.Addr]map[sentKey]Sent // by client
	early  map[netip.Addr][]earlyWrite     // by client

	sessions protocol.Sessions

	unplaced map[blindSpot[netip.Addr]]bool
	blind    map[blindSpot[place]]bool

	muted    []*conn // see mute.go
	replaced *conn   // the next new connection between its ends is muted too

	trace *trace // nil unless a single request runs

	trails      map[int64]*trail
	withoutID   map[steps.Kind]period    // the writes that belong to no trail
	hidden      map[steps.Kind]time.Time // when a link last had bytes that the lab could not read; the kinds have no message
	serverErred time.Time                // see ServerErredSince
}

// place is the container at an address.
type place struct{ container, service string }

type idRange struct{ first, last int64 }

// conn is a connection between two containers.
type conn struct {
	id             uint64
	client, server netip.Addr
	clientPort     uint16
	opened         time.Time
	muted          time.Time
	decoder        *protocol.Conn
	hasLogin       bool
	hasGap         bool
	streamsSince   time.Time // zero unless a response is open

	ownRequest     bool   // its latest request belongs to a single request
	ownTransaction uint64 // the latest one that does

	// While the Tap holds a request, only the writes before it may have reached the server.
	withheld   bool
	unanswered []protocol.Write
	refusal    *refusal // the latest one

	ended                    time.Time // when the first end closed it
	clientEnded, serverEnded bool
}

var errNoTap = errors.New("this backend does not show the messages between services")

// NewListener returns a Listener that waits for its Tap.
func NewListener() *Listener {
	return &Listener{
		failure:   errNoTap,
		conns:     map[uint64]*conn{},
		gone:      map[uint64]bool{},
		places:    map[netip.Addr]place{},
		sent:      map[netip.Addr]map[sentKey]Sent{},
		early:     map[netip.Addr][]earlyWrite{},
		trails:    map[int64]*trail{},
		withoutID: map[steps.Kind]period{},
		hidden:    map[steps.Kind]time.Time{},
		unplaced:  map[blindSpot[netip.Addr]]bool{},
		blind:     map[blindSpot[place]]bool{},
	}
}

// Tapped implements containers.Listener.
func (l *Listener) Tapped(tap containers.Tap, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.failure = err
	if err == nil {
		l.tap = tap
	}
}

// Err says why the Listener does not see the messages. It is nil if it does.
func (l *Listener) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failure
}

func (l *Listener) currentTap() containers.Tap {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tap
}

// Place says which container has some addresses. All other addresses are those of the load.
func (l *Listener) Place(container, service string, addresses []netip.Addr) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, address := range addresses {
		l.places[address] = place{container, service}
	}
	l.placeBlindSpots()
}

// Remove says that a container has ended for good. The engine may give its addresses to the load.
func (l *Listener) Remove(container string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.placeBlindSpots()
	maps.DeleteFunc(l.blind, func(spot blindSpot[place], _ bool) bool { return spot.client.container == container })
	maps.DeleteFunc(l.places, func(_ netip.Addr, p place) bool { return p.container == container })
}

// ExpectIDs says which numbers are the ids of requests.
func (l *Listener) ExpectIDs(first, last int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ids = idRange{first, last}
}

func (l *Listener) placeOf(address netip.Addr) place {
	return cmp.Or(l.places[address], place{steps.Load, steps.Load})
}

// See implements containers.Listener.
func (l *Listener) See(p containers.Piece) (hold bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if p.End {
		l.noteEnd(p)
		return slices.ContainsFunc(l.muted, func(c *conn) bool { return c.id == p.Conn })
	}
	if l.gone[p.Conn] { // a new decoder would take the rest for an unknown protocol
		return false
	}

	c := l.connOf(p)
	return l.mutes(c) || c.refusal.takesAnswer(p) || l.decode(c, p)
}

// decode follows a piece with data, and reports whether the Tap must hold it.
func (l *Listener) decode(c *conn, p containers.Piece) (hold bool) {
	if p.Gap {
		l.noteGap(c)
	}
	var unanswered []protocol.Write
	if l.trace != nil && p.FromClient {
		unanswered = c.decoder.InDoubt()
	}
	m := c.decoder.Feed(p.FromClient, p.Data, p.Gap)
	c.hasLogin = c.hasLogin || m.Setup
	l.noteUnread(c, m)
	l.noteSent(c, p.FromClient, m)
	l.noteWrites(c, p.FromClient, m)
	l.noteEarly(c, p.FromClient, m)

	if l.trace == nil {
		return false
	}
	sender := l.placeOf(c.client)
	receiver := l.placeOf(c.server)
	if !p.FromClient {
		sender, receiver = receiver, sender
	}
	message := passing{Message: m, conn: c, fromClient: p.FromClient, sender: sender, receiver: receiver, piece: p.Data}
	hold = l.trace.follow(message)
	hold = l.trace.outage.holds(message, p) || hold
	if hold && p.FromClient && !c.withheld {
		c.withheld = true
		c.unanswered = unanswered
	}
	return hold
}

func (l *Listener) connOf(p containers.Piece) *conn {
	if c := l.conns[p.Conn]; c != nil {
		return c
	}

	l.sweep()
	isID := func(number int64) bool { return l.ids.first <= number && number <= l.ids.last }
	c := &conn{id: p.Conn, client: p.Client.Addr(), server: p.Server.Addr(), opened: time.Now(), decoder: l.sessions.NewConn(isID)}
	c.clientPort = p.Client.Port()
	l.conns[p.Conn] = c
	return c
}

// halfClosedMax is how long the other end may go on sending. After a reset, it never reports its end.
const halfClosedMax = 2 * steps.Long

func (l *Listener) sweep() {
	if time.Since(l.swept) < halfClosedMax/4 {
		return
	}
	l.swept = time.Now()
	for id, c := range l.conns {
		if !c.ended.IsZero() && time.Since(c.ended) > halfClosedMax && c.muted.IsZero() {
			l.gone[id] = true
			delete(l.conns, id)
		}
	}
}

func (l *Listener) noteEnd(p containers.Piece) {
	c := l.conns[p.Conn]
	if c == nil {
		return
	}

	if p.Gap {
		l.noteGap(c)
	}
	c.ended = cmp.Or(c.ended, time.Now())
	c.clientEnded = c.clientEnded || p.FromClient
	c.serverEnded = c.serverEnded || !p.FromClient
	l.noteInDoubt(c)
	if l.trace != nil {
		l.trace.noteEnd(c, p.FromClient)
	}

	if c.clientEnded && c.serverEnded {
		delete(l.conns, c.id)
	}
}

// forget drops a connection that the lab has broken.
func (l *Listener) forget(c *conn) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.noteInDoubt(c)
	l.gone[c.id] = true
	delete(l.conns, c.id)
}
