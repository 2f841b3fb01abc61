package tap

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"raftlab/chaos/internal/wire/protocol"
)

// Sent says that a kind of message has crossed the connections of a client to one container.
type Sent struct {
	Server     string // the container
	Name       string // empty if the Listener has lost track of such a connection, which may then have carried any message
	FromClient bool

	Whole                  bool // it was a message by itself, and not only one request of several in a write
	Meaning                protocol.Meaning
	Reply, Durable, Opaque bool
	Errors                 string // see protocol.Message

	// A single request is reported twice: with its shape, and with zero for all of its name. See protocol.Ask.
	Asked        bool
	Command      protocol.Command
	Shape        uint32
	FoundNothing bool // it has got an empty reply
}

type sentKey struct {
	server     netip.Addr
	name       string
	shape      uint32
	fromClient bool
}

// kindsMax limits the kinds of messages of one client between two calls of TakeSent.
const kindsMax = 1024

func (l *Listener) noteSent(c *conn, fromClient bool, m protocol.Message) {
	if l.sent[c.client] == nil {
		l.sent[c.client] = map[sentKey]Sent{}
	}
	sent := l.sent[c.client]

	isLost := c.hasGap && (m.Opaque || m.Name == "")
	if isLost || len(sent) >= kindsMax {
		sent[sentKey{server: c.server}] = Sent{}
		return
	}

	if m.Name != "" {
		key := sentKey{server: c.server, name: m.Name, fromClient: fromClient}
		s := sent[key]
		s.Whole = true
		s.Meaning = m.Meaning
		s.Reply = m.Reply
		s.Durable = m.Durable
		s.Opaque = m.Opaque
		s.Errors = cmp.Or(m.Errors, s.Errors)
		sent[key] = s
	}

	for _, ask := range slices.Concat(m.Asks, m.Fruitless) {
		for _, shape := range []uint32{0, ask.Shape} {
			key := sentKey{server: c.server, name: ask.Name, shape: shape, fromClient: true}
			s := sent[key]
			s.Asked = true
			s.Command = ask.Command
			s.FoundNothing = s.FoundNothing || !fromClient
			sent[key] = s
		}
	}
}

// TakeSent returns what has crossed the connections that a container has opened, since the last call.
func (l *Listener) TakeSent(client string) (all []Sent) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for address, sent := range l.sent {
		if l.places[address].container != client {
			continue
		}
		for key, s := range sent {
			s.Server = l.places[key.server].container
			s.Name = key.name
			s.Shape = key.shape
			s.FromClient = key.fromClient
			all = append(all, s)
		}
		delete(l.sent, address)
	}

	slices.SortFunc(all, func(a, b Sent) int {
		return cmp.Or(cmp.Compare(a.Server, b.Server), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Shape, b.Shape))
	})
	return all
}

// Waiting is a subscription or a blocking read by which a client waits for work.
type Waiting struct {
	Server string // the container
	protocol.Ask
	Opened time.Time
}

// Waiting returns how a container waits for work now. The Listener misses the end of a connection if a cut has dropped it, so compare
// Waiting.Opened with the starts of both processes.
func (l *Listener) Waiting(client string) (all []Waiting) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, c := range l.conns {
		if !c.ended.IsZero() || !c.muted.IsZero() || l.places[c.client].container != client {
			continue
		}

		server := l.places[c.server].container
		for _, ask := range c.decoder.Waiting() {
			all = append(all, Waiting{Server: server, Ask: ask, Opened: c.opened})
		}
	}
	return all
}
