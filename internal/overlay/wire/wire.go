// Package wire is what the lab and a program in virtual time say to each other. Both compile this file, so it imports nothing.
//
// They share a Page, and only one of them runs at a time. Each passes the turn by writing a byte to the other's bell. The program's turn
// covers the time from Page.From to Page.Now, in which it gets each message and each timer at its own time. The turn ends when all goroutines
// wait for something later, or when the program asks a question. Its messages lie in the Page, so they survive its end.
package wire

// The file descriptors in the program. The bells are separate, because a read from a socket also wakes a process that waits at its other end.
const OwnBellFD, PageFD, LabBellFD = 3, 4, 5

// Version changes with the meaning of anything in this package.
const Version = 0x7261_6674_6c61_0004

// Mark is a text in each program that was built with the overlay. The program prints it if the lab has not started it.
const Mark = "this program was built for the virtual time of raftlab, and does not run without the lab\n"

// Page is the shared memory. Times are nanoseconds since 1970.
type Page struct {
	Version int64 // written by the lab, and inverted by a program that has the same version

	// From the lab.
	Seed, Preempt int64 // one of Preempt calls that take a lock or receive lets another goroutine run; 0: none
	Stall         int64 // the longest time that may pass at such a call
	Address       int64 // IPv4 address of the machine
	Buffer        int64 // bytes that a new connection accepts
	From, Now     int64 // of the turn
	Skew          int64
	Careful       bool // the lab must see each disk call before the program continues
	Full          bool
	Answer        int64 // to a question: a result, or a negative error number

	// From the program.
	Asks                   bool  // the last message is a question, and the turn continues after the answer
	Next                   int64 // time of the next timer; zero if there is none
	Hash, ClockReads       uint64
	Counters, CountersSize uint64 // place of the counters of go build -cover in the program's memory

	In, Out Box
}

// Op is the kind of a message. The comments name the meanings of the fields of Message.
type Op byte

const (
	// From the lab.
	Setup     Op = iota // data: the real directory that is the root of the machine, the working directory, the host name and the program, separated by NUL
	Signal              // A: number
	Input               // data for standard input; none: its end
	Connected           // ID: socket, A: local address, B: remote address
	Accepted            // ID: listener, A: new socket, for which Connected follows
	Failed              // ID: socket, A: error number
	Room                // ID: socket, A: further bytes that it accepts
	Synced              // ID: as in Sync, A: error number

	// From both.
	Data     // ID: socket
	End      // ID: socket; no more data follows
	Datagram // ID: socket, A: address of the other side

	// From the program.
	Print   // ID: 1 or 2
	Refused // data: what the program has tried, and virtual time does not have
	Broken  // data: why the program cannot continue, although it has made no mistake
	Listen  // a question; ID: socket, A: address; the answer is the port
	Bind    // the same for UDP
	Dial    // ID: socket, A: address
	Taken   // ID: socket, A: bytes that the program has read
	Close   // ID: socket or file, A: 1 for a reset

	Open     // ID: file, A: 1 if the call has created it, data: path
	Write    // a question if Page.Careful; ID: file, A: offset
	Truncate // ID: file, A: size
	Allocate // a question if Page.Careful; ID: file, A: smallest size
	Map      // a question; ID: file, which the program can now change through memory; A: number of this mapping
	Sync     // a question if Page.Careful; ID: number of this call, A: file, or the negative number of a mapping
	Mkdir    // data: path
	Remove   // data: path
	Rename   // data: two paths, separated by NUL
	Link     // the same
)

// Numbers of sockets: the program counts from FirstSocket, and the lab from FirstAccepted. Smaller numbers are real file descriptors.
const FirstSocket, FirstAccepted = 1 << 20, 1 << 30

// DataMax limits the data of a message.
const DataMax = 4 << 20

// Message is one entry of a Box. An address is an IPv4 address times 65536, plus a port.
type Message struct {
	Op   Op
	ID   int
	A, B int64
	At   int64 // when it reaches or leaves the program
	Data []byte
}

// Box contains messages in the order in which they were sent.
type Box struct {
	Size  int // zero if the box is empty
	taken int
	Bytes [4 * DataMax]byte
}

const header = 1 + 5*8

// Fits reports whether a message with so many bytes of data fits into the box.
func (b *Box) Fits(data int) bool { return b.Size+header+data <= len(b.Bytes) }

// Put adds a message, which must fit.
func (b *Box) Put(m Message) {
	to := b.Bytes[b.Size:][:header+len(m.Data)]
	to[0] = byte(m.Op)
	for i, n := range [...]int64{int64(m.ID), m.A, m.B, m.At, int64(len(m.Data))} {
		w := to[1+8*i:][:8]
		w[0], w[1], w[2], w[3], w[4], w[5], w[6], w[7] = byte(n), byte(n>>8), byte(n>>16), byte(n>>24), byte(n>>32), byte(n>>40), byte(n>>48), byte(n>>56)
	}
	copy(to[header:], m.Data)
	b.Size += len(to)
}

// First returns the time of the first message, if there is one.
func (b *Box) First() (at int64, found bool) {
	if b.Size == 0 {
		return 0, false
	}
	return number(b.Bytes[b.taken+25:]), true
}

// Pop removes the first message, which must exist. Its data is valid until the next Put.
func (b *Box) Pop() Message {
	rest := b.Bytes[b.taken:b.Size]
	end := header + int(number(rest[33:]))
	if b.taken += end; b.taken == b.Size {
		b.taken, b.Size = 0, 0
	}
	return Message{Op(rest[0]), int(number(rest[1:])), number(rest[9:]), number(rest[17:]), number(rest[25:]), rest[header:end]}
}

// Take pops all messages.
func (b *Box) Take(yield func(Message) bool) {
	for b.Size > 0 && yield(b.Pop()) {
	}
}

func number(b []byte) int64 {
	_ = b[7]
	return int64(b[0]) | int64(b[1])<<8 | int64(b[2])<<16 | int64(b[3])<<24 | int64(b[4])<<32 | int64(b[5])<<40 | int64(b[6])<<48 | int64(b[7])<<56
}
