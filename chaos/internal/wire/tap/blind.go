package tap

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"raftlab/chaos/internal/wire/protocol"
)

// This file remembers the connections on which the lab cannot see a lost subscription or a dead poller, so that a PASS can name them.

// blindness is the reason, as the user reads it.
type blindness string

const (
	encrypted       blindness = "TLS"
	unknownProtocol blindness = "unknown protocol"
	missedBytes     blindness = "missed bytes"
	openStream      blindness = "open stream"
)

// blindSpot has addresses as its ends until the Listener knows their places. A subscription may be older than the first look at its server.
type blindSpot[End netip.Addr | place] struct {
	client, server End
	why            blindness
}

func (l *Listener) noteBlind(c *conn, why blindness) {
	l.unplaced[blindSpot[netip.Addr]{c.client, c.server, why}] = true
}

func (l *Listener) noteGap(c *conn) {
	c.hasGap = true
	l.noteHidden(c)
	l.noteBlind(c, missedBytes)
}

// noteUnread notes what the decoder could not tell about a message.
func (l *Listener) noteUnread(c *conn, m protocol.Message) {
	switch {
	case m.Opaque && c.decoder.Encrypted():
		l.noteBlind(c, encrypted)
	case c.decoder.Unknown() || (m.Opaque && !c.hasGap):
		l.noteBlind(c, unknownProtocol)
	}

	if c.decoder.Stream() == "" {
		c.streamsSince = time.Time{}
	} else if c.streamsSince.IsZero() {
		c.streamsSince = time.Now()
	}
}

// streamMin tells a stream from a slow response.
const streamMin = 5 * time.Second

// NoteStreams takes the responses that have been open for long for subscriptions. That holds only without a load and without faults.
func (l *Listener) NoteStreams() {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, c := range l.conns {
		if c.ended.IsZero() && !c.streamsSince.IsZero() && time.Since(c.streamsSince) >= streamMin {
			l.noteBlind(c, openStream+blindness(" "+c.decoder.Stream()))
		}
	}
}

// placeBlindSpots must not wait for the end of the run, because a fault may give an address to another container.
func (l *Listener) placeBlindSpots() {
	for spot := range l.unplaced {
		client, knowsClient := l.places[spot.client]
		server, knowsServer := l.places[spot.server]
		if knowsClient && knowsServer {
			l.blind[blindSpot[place]{client, server, spot.why}] = true
			delete(l.unplaced, spot)
		}
	}
}

// Blind returns the connections between services whose messages the lab could not read, such as "api → db (TLS)". They are sorted.
func (l *Listener) Blind() (all []string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.placeBlindSpots()
	for spot := range l.blind {
		all = append(all, fmt.Sprintf("%s → %s (%s)", spot.client.service, spot.server.service, spot.why))
	}
	slices.Sort(all)
	return slices.Compact(all)
}
