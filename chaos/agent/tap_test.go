//go:build linux

package main

import (
	"bytes"
	"math"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/internal/backend/tapwire"
)

// bench gives made-up packets of one pair of ports to a tracker, and is its network and its lab.
type bench struct {
	*tracker
	client, server netip.AddrPort
	first          uint32 // the sequence number of the first byte of the client

	kernel     map[uint32][]byte // the packets without a verdict
	lastPacket uint32
	delivered  []segment // to the server
	pieces     []tapwire.Frame
	overloaded bool
}

const serverFirst = 5000

func newBench(client, server string, first uint32) *bench {
	b := &bench{client: netip.MustParseAddrPort(client), server: netip.MustParseAddrPort(server), kernel: map[uint32][]byte{}}
	b.tracker = newTracker(b, b)
	b.handshake(first)
	return b
}

func usualBench() *bench { return newBench("10.0.0.1:40000", "10.0.0.2:5432", 100) }

func (b *bench) handshake(first uint32) {
	b.first = first
	b.queue(forged{from: b.client, to: b.server, sequence: first - 1, flags: syn})
	b.queue(forged{from: b.server, to: b.client, sequence: serverFirst - 1, acknowledged: first, flags: syn | ack})
	b.delivered = nil
}

func (b *bench) queue(f forged) {
	b.lastPacket++
	b.kernel[b.lastPacket] = f.packet()
	b.take(queued{id: b.lastPacket, packet: f.packet()}, time.Unix(1, 0))
}

// send lets the client send data at an offset of its stream.
func (b *bench) send(offset int, flags byte, data string) {
	b.queue(forged{from: b.client, to: b.server, sequence: b.first + uint32(offset), acknowledged: serverFirst, flags: flags | ack,
		data: []byte(data)})
}

func (b *bench) acknowledge(offset int) {
	b.queue(forged{from: b.server, to: b.client, sequence: serverFirst, acknowledged: b.first + uint32(offset), flags: ack})
}

func (b *bench) answer(piece tapwire.Frame, hold bool) {
	b.obey(tapwire.Frame{Kind: tapwire.Verdict, Conn: piece.Conn, Number: piece.Number, Flags: tapwire.FromClient | tapwire.Hold.If(hold)})
}

func (b *bench) decide(id uint32, pass bool) {
	if b.kernel[id] == nil {
		panic("a packet has got two verdicts")
	}
	if pass {
		b.inject(b.kernel[id])
	}
	delete(b.kernel, id)
}

func (b *bench) inject(packet []byte) {
	if s, _ := parseSegment(packet); s.ends()[1] == b.server {
		b.delivered = append(b.delivered, s)
	}
}

func (b *bench) busy() bool { return b.overloaded }

// put takes a frame through its encoding.
func (b *bench) put(f tapwire.Frame) {
	f, err := tapwire.NewReader(bytes.NewReader(f.Append(nil))).Next()
	if err != nil {
		panic(err)
	}
	if f.Kind == tapwire.Piece {
		b.pieces = append(b.pieces, f)
	}
}

// seen returns the data of all pieces, with ? for a gap and $ for an end.
func (b *bench) seen() (text string) {
	for _, p := range b.pieces {
		text += map[bool]string{true: "?"}[p.Has(tapwire.Gap)] + string(p.Data) + map[bool]string{true: "$"}[p.Has(tapwire.End)]
	}
	return text
}

// received returns the bytes that have reached the server at their offsets, with _ for a missing byte and $ for the FIN.
func (b *bench) received() string {
	var stream []byte
	for _, s := range b.delivered {
		for i, c := range []byte(string(s.payload()) + map[bool]string{true: "$"}[s.has(fin)]) {
			at := int(s.sequence()-b.first) + i
			for len(stream) <= at {
				stream = append(stream, '_')
			}
			stream[at] = c
		}
	}
	return string(stream)
}

func (b *bench) wantSeen(t *testing.T, want string) {
	t.Helper()
	if got := b.seen(); got != want {
		t.Errorf("the lab has seen %q, want %q", got, want)
	}
}

func TestTheLabSeesEachByteOnceAndTheReceiverNoneThatIsHeld(t *testing.T) {
	const text = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		ends := [][2]string{{"10.0.0.1:40000", "10.0.0.2:80"}, {"[fd00::1]:40000", "[fd00::2]:80"}}[random.IntN(2)]
		b := newBench(ends[0], ends[1], math.MaxUint32-random.Uint32N(2*uint32(len(text)))) // often the numbers wrap around
		intercepts := seed%3 != 0
		b.intercept(intercepts)
		holdAt := random.IntN(len(text) + 1)

		answered, allowed, holds := 0, 0, false
		judge := func(until int) {
			for ; intercepts && answered < until; answered++ {
				piece := b.pieces[answered]
				size := max(len(piece.Data), 1)
				hold := !holds && allowed+size > holdAt
				if holds = holds || hold; !holds {
					allowed += size
				}
				b.answer(piece, hold)
			}
		}
		for sent := 0; !strings.HasSuffix(b.seen(), "$") && sent < 5000; sent++ {
			from := random.IntN(len(text) + 1)
			to := min(from+random.IntN(20), len(text))
			b.send(from, map[bool]byte{true: fin}[to == len(text) && random.IntN(2) == 0], text[from:to])
			judge(random.IntN(len(b.pieces) + 1))
			if intercepts && b.received() != text[:allowed] {
				t.Fatalf("seed %d: the server has received %q, but the lab has allowed %q", seed, b.received(), text[:allowed])
			}
		}
		judge(len(b.pieces))

		if seed%2 == 0 {
			b.obey(tapwire.Frame{Kind: tapwire.Release, Conn: b.pieces[0].Conn})
		} else {
			b.intercept(false)
		}
		if b.seen() != text+"$" || b.received() != text+"$" {
			t.Fatalf("seed %d: the lab has seen %q, and the server has received %q", seed, b.seen(), b.received())
		}
		if len(b.kernel) > 0 || b.waitingBytes != 0 {
			t.Fatalf("seed %d: %d packets have no verdict, and %d bytes still wait", seed, len(b.kernel), b.waitingBytes)
		}
	}
}

func TestBytesThatArriveUnseenAreAGap(t *testing.T) {
	b := usualBench()
	b.send(0, 0, "ab")
	b.send(4, 0, "ef")
	b.acknowledge(2)
	b.wantSeen(t, "ab") // TCP may still send the missing bytes
	b.acknowledge(8)
	b.send(8, 0, "ij")
	b.wantSeen(t, "ab?ef?ij")
}

func TestOverloadIsAGap(t *testing.T) {
	b := usualBench()
	b.overloaded = true
	b.send(0, 0, "ab")
	b.send(2, fin, "")
	b.wantSeen(t, "?$")
}

func TestABulkTransferIsCutShort(t *testing.T) {
	b := usualBench()
	large := strings.Repeat("x", 65_000)
	for i := range 100 {
		b.send(i*len(large), 0, large)
	}
	if len(b.pieces) != bulkBytes/len(large) || len(b.delivered) != 100 {
		t.Errorf("the lab has seen %d of 100 packets, and %d have passed", len(b.pieces), len(b.delivered))
	}
}

func TestAConnectionWithoutItsStartBeginsWithAGap(t *testing.T) {
	b := usualBench()
	b.tracker = newTracker(b, b)
	b.send(7, 0, "ab")
	b.wantSeen(t, "?ab")
	if p := b.pieces[0]; !p.Has(tapwire.FromClient) || p.Client != b.client || p.Server != b.server {
		t.Errorf("the piece is %+v, want one from the client %v", p, b.client)
	}
}

func TestAKeepaliveProbePassesUnseen(t *testing.T) {
	b := usualBench()
	b.send(0, 0, "ab")
	b.intercept(true)
	b.send(1, 0, "")
	b.send(1, 0, "!") // RFC 9293, section 3.8.4, allows one byte of garbage
	b.wantSeen(t, "ab")
	if len(b.delivered) != 3 {
		t.Errorf("%d of 3 packets have passed", len(b.delivered))
	}
}

func TestTheSamePortsCarryANewConnectionAlsoAfterABreak(t *testing.T) {
	b := usualBench()
	b.send(0, 0, "old")
	b.obey(tapwire.Frame{Kind: tapwire.Break, Conn: b.pieces[0].Conn})
	b.send(3, 0, "late")
	b.handshake(50)
	b.send(0, 0, "new")
	b.wantSeen(t, "oldnew")
	if b.pieces[0].Conn == b.pieces[1].Conn || b.received() != "new" {
		t.Errorf("the pieces are %+v, and the server has received %q", b.pieces, b.received())
	}
}

func TestAResetIsSeenAtOnceAndWaitsBehindHeldData(t *testing.T) {
	b := usualBench()
	b.intercept(true)
	b.send(0, 0, "ab")
	b.answer(b.pieces[0], true)
	b.send(2, rst, "")
	b.send(2, rst, "")
	b.answer(b.pieces[1], false)
	b.wantSeen(t, "ab$")

	resets := func(s segment) bool { return s.has(rst) }
	if slices.ContainsFunc(b.delivered, resets) {
		t.Error("the reset has overtaken the held data")
	}
	b.obey(tapwire.Frame{Kind: tapwire.Release, Conn: b.pieces[0].Conn})
	if b.received() != "ab" || slices.IndexFunc(b.delivered, resets) != len(b.delivered)-1 {
		t.Errorf("after the release, the server has received %q, want the data and then one reset", b.received())
	}
}

func TestABreakFindsAReceiverThatHasLostBytes(t *testing.T) {
	for flag, reset := range map[byte]bool{fin: false, rst: true} {
		b := usualBench()
		b.send(0, 0, "abcd")
		b.obey(tapwire.Frame{Kind: tapwire.Break, Conn: b.pieces[0].Conn, Flags: tapwire.Reset.If(reset)})
		b.queue(forged{from: b.server, to: b.client, sequence: serverFirst, acknowledged: b.first + 2, flags: ack, window: 100})
		if last := b.delivered[len(b.delivered)-1]; !last.has(flag) || last.sequence() != b.first+2 {
			t.Errorf("reset %v: the last packet is at offset %d, want the end of the connection at 2", reset, last.sequence()-b.first)
		}
	}
}
