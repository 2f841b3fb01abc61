package watch

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"raftlab/chaos/internal/application"
	"raftlab/internal/sets"
)

// portBook is what the lab knows about the ports of a container.
type portBook struct {
	ports map[int]application.Port // the usual answers of those that are published
	plain map[int]bool             // those that speak neither HTTP nor TLS

	listening []int
	listened  []int // all unpublished ones at which it has ever listened
	unopened  []int // exposed ones for which the lab has waited in vain
}

func newPortBook() portBook {
	return portBook{ports: map[int]application.Port{}, plain: map[int]bool{}}
}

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

// lookAtPorts asks each published port. Until a port has served, the lab keeps learning its answer.
func (w *Watch) lookAtPorts(ctx context.Context, c *container) (seen sight) {
	for _, number := range c.state.Ports {
		path := w.system.PathAt(c.state.Service, number)
		if path == application.Unasked {
			continue
		}

		w.mu.Lock()
		usual := c.ports[number]
		learns := w.baseline == nil || (w.fixed.IsZero() && !usual.Answer.Serves())
		w.mu.Unlock()
		if !learns && usual.Answer == application.Closed {
			continue
		}

		endpoint, err := w.inside.Endpoint(ctx, c.name, number)
		if err != nil {
			return unseen(err)
		}
		usual.Number = number
		usual.Path = path
		if learns {
			seen = cmp.Or(seen, w.learnPort(ctx, c, endpoint, usual))
			continue
		}
		seen = judgeAnswer(w.ask.again(ctx, endpoint, usual), usual)
		if seen.symptom != "" {
			return seen
		}
	}
	return seen
}

// again asks a port in the way in which it has usually answered.
func (ask asker) again(ctx context.Context, endpoint string, usual application.Port) application.Answer {
	how := schemeOf(usual)
	if !usual.Answer.IsHTTP() {
		how = connect
	}
	return ask(ctx, endpoint, how, usual.Path)
}

func judgeAnswer(answer application.Answer, usual application.Port) sight {
	now := usual
	now.Answer = answer
	if now.Answer.AsGoodAs(usual.Answer) {
		return sight{}
	}
	return sight{application.Refuses, fmt.Sprintf("%s on port %d; without faults, it %s", now.Says(), usual.Number, usual.Says())}
}

func schemeOf(p application.Port) scheme {
	if p.TLS {
		return secure
	}
	return plain
}

func (w *Watch) learnPort(ctx context.Context, c *container, endpoint string, before application.Port) sight {
	port := w.ask.learn(ctx, endpoint, before, c.plain)

	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.fixed.IsZero() { // a fault has begun during the question
		return sight{}
	}

	_, askedBefore := c.ports[port.Number]
	if c.noteAnswer(port) {
		w.showsSign(c, askedBefore)
	}
	if !port.Answer.Serves() && w.baseline == nil && w.patient() {
		return sight{application.Starting, fmt.Sprintf("%s on port %d", port.Says(), port.Number)}
	}
	return sight{}
}

// learn returns what a port that has answered so before usually answers. It adds to `isPlain`: see portBook.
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
	if port.Answer == http.StatusTooManyRequests && before.Answer.Serves() { // the lab's own questions have caused it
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
	return slices.DeleteFunc(slices.Clone(c.listening), func(port int) bool {
		return port >= ephemeralMin || slices.Contains(c.state.Ports, port)
	})
}

// noteListeners reports whether the container listens at an unpublished port for the first time.
func (c *container) noteListeners(listening []int) (isNews bool) {
	c.listening = listening
	before := len(c.listened)
	c.listened = sets.Union(c.listened, c.unpublished())
	return len(c.listened) > before
}

// judgeListeners compares the ports that are not published with the baseline.
func (c *container) judgeListeners(t timeline, f fleet) sight {
	for _, port := range c.usual.Listens {
		// In a new copy, another replica may lead. fixBaseline then forgets the port.
		givenUp := t.fixed.IsZero() && c.looked.Sub(t.began) > t.bound
		if !slices.Contains(c.listening, port) && !givenUp && !f.listenerHasMoved(port) {
			return sight{application.Refuses, fmt.Sprintf("does not listen on port %d; without faults, it does", port)}
		}
	}
	return sight{}
}

// listenerHasMoved reports whether another container has taken over a port, as the new leader of ZooKeeper does.
func (f fleet) listenerHasMoved(port int) bool {
	return slices.ContainsFunc(f.running(), func(other *container) bool {
		return slices.Contains(other.unpublished(), port) && !slices.Contains(other.usual.Listens, port)
	})
}

// awaitExposed waits for the ports that the compose file exposes. Those of the image count only while the container shows no sign of work,
// as a database in its first setup: workers often share the image of a server, and never open its ports.
func (c *container) awaitExposed(patient bool) sight {
	connects := slices.ContainsFunc(c.links, func(l *link) bool { return l.uses.count > 0 })
	hasSign := len(c.state.Ports) > 0 || len(c.listening) > 0 || c.hasHealthCheck() || connects

	awaited := c.state.Exposed
	if hasSign {
		awaited = c.state.Declared
	}
	c.unopened = slices.DeleteFunc(slices.Clone(awaited), func(port int) bool {
		return slices.Contains(c.listening, port) || slices.Contains(c.state.Ports, port)
	})

	if len(c.unopened) > 0 && patient {
		return sight{application.Starting, fmt.Sprintf("does not listen on its exposed port %d", c.unopened[0])}
	}
	return sight{}
}
