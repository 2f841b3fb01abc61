// Package wire is what the lab and a program in virtual time say to each other. Both compile this file, so it imports nothing.
//
// They share a Page, and only one of them runs at a time. Each passes the turn by writing a byte to the other's bell. The program's turn
// covers the time from Page.From to Page.Now, in which it gets each message and each timer at its own time. The turn ends when all goroutines
// wait for something later, or when the program asks a question. Its messages lie in the Page, so they survive its end.
package wire

// The file descriptors in the program. The bells are separate, because a read from a socket also wakes a process that waits at its other end.
const OwnBellFD, PageFD, LabBellFD = 3, 4, 5

// ExitBell is the byte with which a program that has coverage counters rings just before it exits. Any other byte ends a turn.
const ExitBell = 'x'

// Version changes with the meaning of anything in this package.
const Version = 0x7261_6674_6c61_0007

// Mark is a text in each program that was built with the overlay. The program prints it if the lab has not started it.
const Mark = "this program was built for the virtual time of raftlab, and does not run without the lab\n"

// ExitMark precedes the stack that a program prints when it calls os.Exit. That stack is no part of its log.
const ExitMark = "raftlab: os.Exit\n"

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
	Fallible      bool // any disk call may fail: see Intend
	Full          bool
	Confined      bool  // the lab must see what the program sends to addresses outside of the cluster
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
	// Data: the real directory that is the root of the machine, the working directory, the host name, the program, and the file of its
	// assertions, separated by NUL.
	Setup     Op = iota
	Times        // data: path of a file that an earlier process has left, A: time of its creation, B: of its last change
	Signal       // A: number
	Input        // data for standard input; none: its end
	Connected    // ID: socket, A: local address, B: remote address
	Accepted     // ID: listener, A: new socket, for which Connected follows
	Failed       // ID: socket, A: error number, B: for UDP, the address that has refused a datagram
	Room         // ID: socket, A: further bytes that it accepts; negative if a buffer has shrunk
	Synced       // ID: as in Sync, A: error number

	// From both.
	Data     // ID: socket
	End      // ID: socket; no more data follows
	Datagram // ID: socket, A: address of the other side, B: from the program, its own address

	// From the program.
	Print   // ID: 1, 2 or Assertions
	Refused // data: what the program has tried in vain, and the function that has, separated by NUL; A: 1 if most programs only probe
	Ignored // the same for a call that has succeeded without the effect that it has on Linux
	Broken  // data: why the program cannot continue, although it has made no mistake
	Port    // a question; ID: socket; the answer is a free port
	Listen  // a question; ID: socket, A: address, B: 1 if other sockets may have it too
	Bind    // the same for UDP
	Dial    // ID: socket, A: address, B: its own address, whose parts may be zero
	Option  // ID: socket, A: one of the options below, B: value; for a buffer a question, whose answer is the room that the socket loses
	Taken   // ID: socket, A: bytes that the program has read
	Close   // ID: socket or file, A: 1 for a reset

	Open     // ID: file, A: 1 if the call has created it, B: then its permissions, data: path
	Write    // a question if Page.Careful; ID: file, A: offset; the answer is how many bytes at its end are not written
	Zero     // a question if Page.Careful; ID: file, whose bytes from A to B become zero, data: none, or the Span that loses its blocks
	Truncate // ID: file, A: size
	Allocate // a question if Page.Careful; ID: file, A: its new size, data: the Span that gets blocks
	Map      // a question; A: number of a shared mapping, ID: its file if it is new, B: 1 if the program can now change the file through it
	Sync     // a question if Page.Careful; ID: number of this call, A: file, or the negative number of a mapping, B: FullSync or 0, data: none or a Span
	SyncAll  // the same for all files
	Mkdir    // data: path, B: permissions
	Remove   // data: path
	Rename   // data: two paths, separated by NUL
	Link     // the same
	Chmod    // data: path, or ID: file; A: permissions
	Touch    // the same; A: time of the last change
	Intend   // a question if Page.Fallible, before a call that the lab otherwise learns afterwards; A: its Op, ID and data: as in it
)

// The options of a socket that the lab needs, with the units of socket(7) and tcp(7).
const (
	KeepAlive = iota
	KeepIdle
	KeepInterval
	KeepCount
	UserTimeout
	UnsentMax // TCP_NOTSENT_LOWAT
	SendBuffer
	ReceiveBuffer
)

// SocketOption is an option of a socket whose value is a number. Level and Name are the numbers of Linux.
type SocketOption struct {
	Level, Name int32
	Usual       int32
	// Least and Utmost limit the valid values, unless Utmost is zero.
	Least, Utmost int32
}

// Allows reports whether setsockopt(2) accepts the value.
func (o SocketOption) Allows(value int32) bool {
	return o.Utmost == 0 || (o.Least <= value && value <= o.Utmost)
}

// The levels SOL_SOCKET and SOL_TCP.
const (
	levelSocket = 1
	levelTCP    = 6
)

// bufferMax is the default of net.core.rmem_max and wmem_max, and the size of the buffers of UDP.
const bufferMax = 212992

// SocketOptions describes the options that the lab needs, as socket(7) and tcp(7) do. Each kind of guest adds those that it answers alone.
var SocketOptions = [...]SocketOption{
	KeepAlive:     {Level: levelSocket, Name: 9},                                    // SO_KEEPALIVE
	KeepIdle:      {Level: levelTCP, Name: 4, Usual: 7200, Least: 1, Utmost: 32767}, // TCP_KEEPIDLE
	KeepInterval:  {Level: levelTCP, Name: 5, Usual: 75, Least: 1, Utmost: 32767},   // TCP_KEEPINTVL
	KeepCount:     {Level: levelTCP, Name: 6, Usual: 9, Least: 1, Utmost: 127},      // TCP_KEEPCNT
	UserTimeout:   {Level: levelTCP, Name: 18, Utmost: 1<<31 - 1},                   // TCP_USER_TIMEOUT
	UnsentMax:     {Level: levelTCP, Name: 25},                                      // TCP_NOTSENT_LOWAT
	SendBuffer:    {Level: levelSocket, Name: 7, Usual: bufferMax},                  // SO_SNDBUF
	ReceiveBuffer: {Level: levelSocket, Name: 8, Usual: bufferMax},                  // SO_RCVBUF
}

// OptionValue returns what Linux stores if a program sets the option with this index. It doubles the size of a buffer: see socket(7).
func OptionValue(index int, value int32) int32 {
	const sendMin, receiveMin = 4608, 2304 // SOCK_MIN_SNDBUF, SOCK_MIN_RCVBUF
	doubled := 2 * int32(min(uint32(value), bufferMax))

	switch index {
	case SendBuffer:
		return max(doubled, sendMin)
	case ReceiveBuffer:
		return max(doubled, receiveMin)
	}
	return value
}

// Assertions is the stream of Print that contains the assertions of the program.
const Assertions = 3

// NameServer is the IPv4 address of the name server, as in a network of Docker.
const NameServer = 127<<24 | 11

// FileTime returns the time that a file gets at a time of the wall clock. Linux takes it from a clock that ticks 250 times a second
// (current_time in fs/inode.c).
func FileTime(wall int64) int64 { return wall - wall%4e6 }

// Span encodes the offsets at which a part of a file begins and ends.
func Span(from, to int64) []byte {
	b := make([]byte, 16)
	putNumber(b, from)
	putNumber(b[8:], to)
	return b
}

// SpanOf decodes a Span.
func SpanOf(b []byte) (from, to int64) { return number(b), number(b[8:]) }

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

// Intent returns the question that precedes the call m: see Intend.
func (m Message) Intent() Message { return Message{Op: Intend, ID: m.ID, A: int64(m.Op), Data: m.Data} }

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
		putNumber(to[1+8*i:], n)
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
	b.taken += end
	if b.taken == b.Size {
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
	low := int64(b[0]) | int64(b[1])<<8 | int64(b[2])<<16 | int64(b[3])<<24
	return low | int64(b[4])<<32 | int64(b[5])<<40 | int64(b[6])<<48 | int64(b[7])<<56
}

func putNumber(b []byte, n int64) {
	_ = b[7]
	b[0], b[1], b[2], b[3] = byte(n), byte(n>>8), byte(n>>16), byte(n>>24)
	b[4], b[5], b[6], b[7] = byte(n>>32), byte(n>>40), byte(n>>48), byte(n>>56)
}

// FullSync marks a Sync that saves the whole inode, as fsync and O_SYNC do. Its times are no part of fdatasync, O_DSYNC and msync.
const FullSync = 1
