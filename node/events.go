package node

import (
	"sync"
	"time"

	"raftlab/node/internal/clock"
)

// Event is one line of a node's trace. Each line describes one step of Raft.
type Event struct {
	Number   uint64 // starts at 1 when the node starts; a gap means that the subscriber missed events
	Time     time.Time
	Sentence string
}

// eventsBuffered is the maximum number of events that wait for a slow subscriber. Beyond it, the node drops new events for this
// subscriber.
const eventsBuffered = 256

type events struct {
	sync.Mutex
	clock       clock.Clock
	number      uint64
	subscribers map[chan Event]struct{}
	closed      bool
}

func (e *events) publish(sentence string) {
	e.Lock()
	defer e.Unlock()
	e.number++
	event := Event{e.number, e.clock.Now(), sentence}
	for c := range e.subscribers {
		select {
		case c <- event:
		default:
		}
	}
}

// Subscribe returns a channel that receives all events from now on. Calling `cancel` or Node.Stop closes the channel.
func (n *Node) Subscribe() (events <-chan Event, cancel func()) {
	e := &n.events
	e.Lock()
	defer e.Unlock()
	c := make(chan Event, eventsBuffered)
	if e.closed {
		close(c)
		return c, func() {}
	}
	if e.subscribers == nil {
		e.subscribers = map[chan Event]struct{}{}
	}
	e.subscribers[c] = struct{}{}
	return c, func() {
		e.Lock()
		defer e.Unlock()
		if _, ok := e.subscribers[c]; ok {
			delete(e.subscribers, c)
			close(c)
		}
	}
}

func (e *events) close() {
	e.Lock()
	defer e.Unlock()
	e.closed = true
	for c := range e.subscribers {
		close(c)
	}
	clear(e.subscribers)
}

// reportViolation logs a message that Raft dropped; see raft.Config.Violation.
func (n *Node) reportViolation(message string) {
	n.logger.Error("message dropped: no correct node would send it; suspect a node from another cluster, a bug or memory corruption", "message", message)
}
