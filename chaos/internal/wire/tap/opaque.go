package tap

import "time"

// An opaque message shows neither an id nor a transaction, and its name says little: under TLS, COMMIT has the size of the `select 1` that
// the idle project sends. So this file guesses by the time. A message of the background may come at such a time by chance, so a guess is a
// step only if each execution of the request has it.

const (
	// reactionMax is the time in which a service reacts to a message, on any connection.
	reactionMax = 30 * time.Millisecond
	// sequelMax is the time in which a worker goes on with a job on the same connection.
	sequelMax = 250 * time.Millisecond
	// chainMax ends a chain of reactions, which a fast poller would continue for ever.
	chainMax = time.Second
)

// wake is where and when the messages of a request have passed.
type wake struct {
	servers  map[*conn]string     // the container of each connection that has carried one
	received map[string]time.Time // the latest one, by container
	guessed  map[*conn]bool       // the latest request was a guess

	// The latest one that was no guess.
	certain   time.Time
	certainOn map[*conn]time.Time
}

func newWake() wake {
	return wake{servers: map[*conn]string{}, received: map[string]time.Time{}, guessed: map[*conn]bool{}, certainOn: map[*conn]time.Time{}}
}

// add notes a message of the request.
func (w *wake) add(p passing, guessed bool) {
	now := time.Now()
	w.received[p.receiver.container] = now
	if p.fromClient {
		w.servers[p.conn] = p.receiver.container
	}

	if !p.Reply {
		w.guessed[p.conn] = guessed
	}
	if !w.guessed[p.conn] {
		w.certain = now
		w.certainOn[p.conn] = now
	}
}

// inWake reports whether an opaque message seems to follow from the request.
func (t *trace) inWake(p passing) bool {
	if !p.Opaque || p.Name == "" || p.Reply || t.anyID {
		return false
	}

	w := &t.wake
	reacts := time.Since(w.received[p.sender.container]) <= reactionMax && time.Since(w.certain) <= chainMax
	isSequel := time.Since(w.certainOn[p.conn]) <= sequelMax
	isInUse := p.fromClient && w.servers[p.conn] != "" && t.owesReply(p.sender.container)
	return reacts || isSequel || isInUse
}

// owesReply reports whether a container still works on a call of the request.
func (t *trace) owesReply(container string) bool {
	for c := range t.calls {
		if t.wake.servers[c] == container {
			return true
		}
	}
	return false
}
