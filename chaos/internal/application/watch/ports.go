package watch

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"raftlab/chaos/internal/application"
	"raftlab/internal/sets"
)

// This file learns how the ports of a container answer, and compares later answers with that. It changes only the container's portBook.

// portBook is what the lab knows about the ports of a container.
type portBook struct {
	ports map[int]application.Port // the usual answers of those that are published
	plain map[int]bool             // those that speak neither HTTP nor TLS

	listening []int
	listened  []int // all unpublished ones at which it has ever listened
	unopened  []int // exposed ones for which the lab has waited in vain
}

// answers returns the usual answers, sorted by port.
func (b *portBook) answers() (ports []application.Port) {
	for _, number := range slices.Sorted(maps.Keys(b.ports)) {
		ports = append(ports, b.ports[number])
	}
	return ports
}

// noteAnswer reports whether a port serves for the first time, or in another protocol.
func (b *portBook) noteAnswer(port application.Port) (hasImproved bool) {
	before := b.ports[port.Number].Answer
	b.ports[port.Number] = port
	return port.Answer.Serves() && (!before.Serves() || port.Answer.IsHTTP() != before.IsHTTP())
}

// again asks a port in the way in which it has usually answered.
func (ask asker) again(ctx context.Context, endpoint string, usual application.Port) application.Answer {
	how := schemeOf(usual)
	if !usual.Answer.IsHTTP() {
		how = connect
	}
	return ask(ctx, endpoint, how, usual.Path)
}

// checkAnswer returns a symptom if a port answers worse than usual.
func checkAnswer(answer application.Answer, usual application.Port) observation {
	now := usual
	now.Answer = answer
	if answer.AsGoodAs(usual.Answer) {
		return observation{}
	}
	return observation{application.Refuses, fmt.Sprintf("%s on port %d; without faults, it %s", now.Says(), usual.Number, usual.Says())}
}

func schemeOf(p application.Port) scheme {
	if p.TLS {
		return secure
	}
	return plain
}

// learn asks a port again, and returns what now counts as its usual answer. `isPlain` is portBook.plain, to which it may add the port.
func (ask asker) learn(ctx context.Context, endpoint string, before application.Port, isPlain map[int]bool) application.Port {
	port := before
	port.Answer = ask(ctx, endpoint, schemeOf(port), port.Path)
	if !port.TLS && !isPlain[port.Number] && mayWantTLS(port.Answer) {
		port = ask.tryTLS(ctx, endpoint, port, isPlain)
	}
	// A silent server may wait for its own protocol. But it may also have opened its port before it has started, as gunicorn does.
	if port.Answer == application.Silent && before.Answer != application.Closed {
		port.Answer = before.Answer
	}
	if port.Answer == http.StatusTooManyRequests && before.Answer.Serves() { // the lab's own requests have caused it
		port.Answer = before.Answer
	}
	return port
}

// mayWantTLS reports whether a server for HTTPS may answer a plain request in this way. Go, nginx and Apache answer 400; others hang up.
func mayWantTLS(a application.Answer) bool {
	return a == application.Open || a == http.StatusBadRequest
}

// tryTLS finds out whether a port speaks HTTPS, and returns the better of its two answers.
func (ask asker) tryTLS(ctx context.Context, endpoint string, port application.Port, isPlain map[int]bool) application.Port {
	with := ask(ctx, endpoint, secure, port.Path)
	shookHands := with.IsHTTP() || with == application.Silent
	if shookHands {
		port.TLS = true
		port.Answer = with
		return port
	}

	// After other answers, the server may still be starting, or wait for its certificate.
	isPlain[port.Number] = with == application.Open && port.Answer == application.Open
	return port
}

// ephemeralMin is the first port that Linux gives to a listener that asks for any: see ip_local_port_range in ip(7). Such a listener has
// another port after each start.
const ephemeralMin = 32768

// unpublished returns the fixed ports at which the container listens, and that the lab cannot ask.
func (c *container) unpublished() []int {
	return sets.Filter(c.listening, func(port int) bool { return port < ephemeralMin && !slices.Contains(c.state.Ports, port) })
}

// noteListeners reports whether the container listens at an unpublished port for the first time.
func (c *container) noteListeners(listening []int) (isNews bool) {
	c.listening = listening
	before := len(c.listened)
	c.listened = sets.Union(c.listened, c.unpublished())
	return len(c.listened) > before
}

// checkListeners returns a symptom if the container doesn't listen on an unpublished port of its baseline.
func (c *container) checkListeners(t *timeline, f *fleet) observation {
	for _, port := range c.usual.Listens {
		// In a new copy, another replica may be the leader. freezeBaseline then forgets the port.
		givenUp := t.frozen.IsZero() && c.polled.Sub(t.began) > t.timeLimit
		if !slices.Contains(c.listening, port) && !givenUp && !f.listenerHasMoved(port) {
			return observation{application.Refuses, fmt.Sprintf("does not listen on port %d; without faults, it does", port)}
		}
	}
	return observation{}
}

// listenerHasMoved reports whether another container has taken over a port, as the new leader of ZooKeeper does.
func (f fleet) listenerHasMoved(port int) bool {
	return f.any(func(other *container) bool {
		return slices.Contains(other.unpublished(), port) && !slices.Contains(other.usual.Listens, port)
	})
}

// awaitExposed returns a symptom while a port that the compose file exposes is closed. Those of the image count only while the container
// shows no sign of work, like a database in its first setup: workers often share the image of a server, and never open its ports.
func (c *container) awaitExposed(isStarting bool) observation {
	connects := slices.ContainsFunc(c.links, func(l *link) bool { return l.uses.count > 0 })
	hasSign := len(c.state.Ports) > 0 || len(c.listening) > 0 || c.hasHealthCheck() || connects

	awaited := c.state.Exposed
	if hasSign {
		awaited = c.state.Declared
	}
	c.unopened = sets.Except(awaited, slices.Concat(c.listening, c.state.Ports))

	if len(c.unopened) > 0 && isStarting {
		return observation{application.Starting, fmt.Sprintf("does not listen on its exposed port %d", c.unopened[0])}
	}
	return observation{}
}
