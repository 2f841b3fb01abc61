package tap

import (
	"context"
	"time"

	"raftlab/chaos/internal/wire/protocol"
)

// A kill or a pause comes after the message of its step. But a sender may need several writes or packets for one message, as http.client
// of Python does for the head and the body (_send_output). So the Tap lets the rest of this message pass, and the fault waits for it.

const (
	// restGapMax is how long the lab waits for the next piece. A streaming response may need a message that the Tap holds.
	restGapMax = time.Second
	// restMax is how long it waits for all pieces. A stream of events has no end.
	restMax = 10 * time.Second
)

// continues reports whether the message of the step needs this piece.
func (h *hit) continues(p passing) bool {
	if p.conn != h.conn || !h.awaitsRest {
		return false
	}

	isForward := p.fromClient == h.fromClient
	switch {
	case p.Name == "" && isForward:
		h.lastPiece = time.Now()
		h.Rest = p.Rest
		h.awaitsRest = p.Rest != protocol.NoRest
		return true
	case p.Name == "" || p.Setup: // such as 100 Continue, or the settings and the flow control of HTTP/2
		return true
	case isForward || h.Rest == protocol.RestUnknown:
		h.awaitsRest = false
	}
	return false
}

// awaitRest waits until the message of the step is whole. If it is not, the result is the end of the evidence.
func (t *trial) awaitRest(ctx context.Context, h *hit) (reservation string) {
	t.await(ctx, restMax, func() bool {
		gap := time.Since(h.lastPiece)
		return !h.awaitsRest || gap > restGapMax || (h.Rest == protocol.RestUnknown && gap > lastWork)
	})

	t.locked(func() {
		h.awaitsRest = false
		if h.Rest == protocol.RestFollows {
			reservation = ", before the end of this message"
		}
	})
	return reservation
}
