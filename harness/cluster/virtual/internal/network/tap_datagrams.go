package network

import (
	"math/rand/v2"
	"slices"

	"raftlab/internal/backend/containers"
)

// firstDatagram is above the number of any connection.
const firstDatagram = 1 << 63

// heldDatagram is like a connection with one piece, so each datagram can overtake the others.
type heldDatagram struct {
	number  uint64
	deliver func()
}

// holdsDatagram shows a datagram for the named host to the listeners that want to see it, and reports whether the Tap keeps it.
func (t *Tap) holdsDatagram(from *Host, to string, d Datagram, random *rand.Rand) bool {
	t.showDatagram(from.Name, to)
	if !t.intercepts || from.Name == to {
		return false
	}

	t.datagrams++
	piece := containers.Piece{
		Conn: firstDatagram + t.datagrams, Client: addrPort(d.From), Server: addrPort(d.To), FromClient: true,
		Sender: from.Name, Receiver: to, Data: d.Data,
	}

	hold := false
	for _, listener := range t.listeners {
		if listener, ok := listener.(containers.DatagramListener); ok {
			hold = listener.SeeDatagram(piece) || hold
		}
	}
	if !hold {
		return false
	}

	d.Age = 0
	own := rand.New(rand.NewPCG(random.Uint64(), 0)) // the sender goes on using its source
	t.heldDatagrams = append(t.heldDatagrams, heldDatagram{piece.Conn, func() { from.carry(to, d, own) }})
	return true
}

// showDatagram tells the witnesses of a datagram.
func (t *Tap) showDatagram(from, to string) {
	for _, listener := range t.listeners {
		if witness, ok := listener.(containers.Witness); ok && areTwoContainers(from, to) {
			witness.SentDatagram(from, to)
		}
	}
}

// takeDatagram removes the datagram with this number, if the Tap holds one.
func (t *Tap) takeDatagram(number uint64) (d heldDatagram, held bool) {
	i := slices.IndexFunc(t.heldDatagrams, func(d heldDatagram) bool { return d.number == number })
	if i < 0 {
		return d, false
	}

	d = t.heldDatagrams[i]
	t.heldDatagrams = slices.Delete(t.heldDatagrams, i, i+1)
	return d, true
}

func (t *Tap) releaseDatagram(number uint64) {
	d, held := t.takeDatagram(number)
	if held {
		d.deliver()
	}
}
