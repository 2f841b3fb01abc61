package containers

import (
	"context"
	"net/netip"
)

// Listener is a system that wants to see the TCP connections between the containers of a project, and those of their twins. A backend asks
// for it with harness.Capability, and starts its Tap before the first container, so that the Listener sees each connection from its start.
//
// The Tap shows neither loopback nor the connections of the lab itself.
type Listener interface {
	// Tapped gets the Tap, or the reason why this machine has none. A backend calls it once more, with an error, if the Tap breaks down.
	Tapped(tap Tap, err error)

	// See gets each piece once, in the order of the wire, and from one goroutine at a time. It must neither wait nor call the Tap, and must
	// not keep Piece.Data.
	//
	// If it returns true while the Tap intercepts, the Tap holds this piece back, with all that follows in its direction. See still gets
	// the pieces that follow, so that it learns at once when an end gives up.
	See(p Piece) (hold bool)
}

// Tappable is a cluster whose Tap takes further listeners while it runs. They see the pieces from then on, until the call of stop.
type Tappable interface {
	Listen(l Listener) (stop func())
}

// Witness is a Listener that also learns what arrives. Only virtual time tells that.
type Witness interface {
	Listener
	// Arrived says how many bytes of one direction have reached the receiver's socket since the start of the connection. The rules of See
	// apply.
	Arrived(conn uint64, fromClient bool, total uint64)
	// SentDatagram names the two hosts of each packet of UDP.
	SentDatagram(sender, receiver string)
}

// DatagramListener is a Listener that also decides about UDP while the Tap intercepts. Only virtual time shows that.
type DatagramListener interface {
	Listener
	// SeeDatagram is like See. Each datagram has a Conn of its own. Tap.Break loses it, and Tap.Replace delivers it unchanged.
	SeeDatagram(p Piece) (hold bool)
}

// Witnessed is a system whose nodes are listened to from their start, unless Witness returns nil.
type Witnessed interface {
	Witness() Witness
}

// Piece is what one end of a connection has sent at once: one write in virtual time, and one packet in containers.
type Piece struct {
	Conn           uint64 // the same for both directions, and never used again
	Client, Server netip.AddrPort
	FromClient     bool
	// Sender and Receiver are the names of the two hosts. Only virtual time sets them.
	Sender, Receiver string

	Data []byte
	// Gap means that the Tap has missed bytes of this direction before Data, because it could not keep up or did not see the start.
	Gap bool
	// End means that the sender has closed or reset the connection. Such a piece has no Data.
	End bool
}

// Tap decides the fate of the pieces that a Listener holds back. A method does nothing for a connection that the Tap does not know.
type Tap interface {
	// Intercept says whether each piece waits for the result of See. That costs time, so at first none does. Its end releases all pieces.
	Intercept(ctx context.Context, on bool) error
	// Release delivers what the Tap holds of a connection.
	Release(ctx context.Context, conn uint64) error
	// Replace discards the first pieces that the Tap holds of one direction, which have `size` bytes together, and delivers `data` in their
	// place. Either may be empty. The pieces behind them follow, up to the next one for which See has returned true. The connection lives
	// on, and the Listener does not see `data`.
	Replace(ctx context.Context, conn uint64, fromClient bool, size int, data []byte) error
	// Break discards what the Tap holds of a connection, and ends it for both ends, as a proxy between them would. They get a reset, or
	// else read the end of the data. The Listener sees no further Data of this connection.
	Break(ctx context.Context, conn uint64, reset bool) error
}
