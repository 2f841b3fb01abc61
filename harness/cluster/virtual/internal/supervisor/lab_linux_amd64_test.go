package supervisor

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/internal/host/scratch"
	"raftlab/internal/testenv"
	"raftlab/internal/virtual/overlay"
	"raftlab/internal/virtual/wire"
)

// image is a directory that contains only /probe.
var image string

var buildProbe = sync.OnceValue(func() error {
	out, err := exec.Command("cc", "-static", "-O1", "-pthread", "-o", filepath.Join(image, "probe"), "testdata/probe.c").CombinedOutput()
	if err != nil {
		return errors.Join(err, errors.New(string(out)))
	}
	return nil
})

func TestMain(m *testing.M) {
	if image = os.Getenv(imageVariable); image != "" {
		beLab()
	}
	dir, err := os.MkdirTemp("", "probe")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	image = dir
	m.Run()
}

// probe returns a service that runs the probe.
func probe(t *testing.T, args ...string) protocol.Spec {
	t.Helper()
	testenv.Long(t)
	_, missing := exec.LookPath("cc")
	testenv.Require(t, errors.Join(missing, Check()))
	if err := buildProbe(); err != nil {
		t.Fatal(err)
	}

	dir, err := scratch.Make() // without root, t.TempDir cannot remove the folders that overlayfs makes
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := dir.Close(); err != nil {
			t.Error(err)
		}
	})

	layer := dir.Path()
	made, err := os.Stat(layer)
	if err != nil {
		t.Fatal(err)
	}
	return protocol.Spec{
		Image: image, Layer: layer, Hostname: "n1", Init: true, Began: made.ModTime().UnixNano(),
		Main: protocol.Command{Args: append([]string{"/probe"}, args...), Dir: "/work"},
	}
}

// lab is the least that a supervisor needs: turns, and a network with one machine and no latency.
type lab struct {
	*overlay.Process
	seed     int64
	output   map[int]string // by command
	exits    map[int]int
	limits   []string
	broken   string
	hash     uint64
	ended    bool
	ports    int64
	bound    map[int64]int // listeners and sockets of UDP, by port
	peers    map[int]int
	accepted int
}

const start = 946684800 * int64(time.Second)

func newLab(spec protocol.Spec, seed int64) (*lab, error) {
	l := &lab{seed: seed, output: map[int]string{}, exits: map[int]int{}, bound: map[int64]int{}, peers: map[int]int{}, ports: 40000}
	spec.Boot = start
	p, err := Start(spec, func(page *wire.Page) {
		page.Seed, page.Preempt, page.Address, page.Buffer, page.From, page.Now = seed, 10, 10<<24|2, 1<<20, start, start
	})
	if err == nil {
		l.Process = p
		l.collect(p.Await())
	}
	return l, err
}

func startLab(t *testing.T, spec protocol.Spec, seed int64) *lab {
	t.Helper()
	l, err := newLab(spec, seed)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.stop)
	return l
}

// run returns a lab whose service has ended, or waits for ever.
func run(t *testing.T, spec protocol.Spec, seed int64) *lab {
	t.Helper()
	l := startLab(t, spec, seed)
	l.settle()
	l.stop()
	return l
}

func (l *lab) stop() {
	if l.Page != nil {
		exit, printed := Stop(l.Process, syscall.SIGQUIT)
		l.exits[protocol.Main], l.output[-1] = exit, string(printed)
	}
}

// settle gives turns until nothing is left to do, but for at most an hour.
func (l *lab) settle() {
	for !l.ended && l.Now < start+int64(time.Hour) {
		switch _, found := l.In.First(); {
		case l.Asks || found:
		case l.Next == 0:
			return
		default:
			l.Now = max(l.Now, l.Next)
		}
		l.From = l.Now
		l.collect(l.Continue())
	}
}

func (l *lab) tell(m wire.Message) {
	m.At = l.Now
	l.In.Put(m)
}

func (l *lab) collect(err error) {
	l.ended, l.hash = err != nil, l.Hash
	for m := range l.Out.Take {
		l.Answer = 0
		switch m.Op {
		case wire.Print:
			l.output[int(m.A)] += string(m.Data)
		case protocol.Exited:
			l.exits[m.ID] = int(m.A)
		case wire.Refused, wire.Ignored:
			l.limits = append(l.limits, strings.ReplaceAll(string(m.Data), "\x00", " in "))
		case wire.Broken:
			l.broken = string(m.Data)
		default:
			l.carry(m)
		}
	}
}

func (l *lab) carry(m wire.Message) {
	const localhost = (127<<24 | 1) << 16
	port, peer := m.A&0xffff, l.peers[m.ID]
	switch m.Op {
	case wire.Port:
		l.ports++
		l.Answer = l.ports
	case wire.Listen, wire.Bind:
		l.bound[port] = m.ID
	case wire.Dial:
		if l.bound[port] == 0 {
			l.tell(wire.Message{Op: wire.Failed, ID: m.ID, A: int64(syscall.ECONNREFUSED)})
			return
		}
		l.ports, l.accepted = l.ports+1, l.accepted+1
		peer = wire.FirstAccepted + l.accepted
		l.peers[m.ID], l.peers[peer] = peer, m.ID
		l.tell(wire.Message{Op: wire.Accepted, ID: l.bound[port], A: int64(peer)})
		l.tell(wire.Message{Op: wire.Connected, ID: peer, A: m.A, B: localhost | l.ports})
		l.tell(wire.Message{Op: wire.Connected, ID: m.ID, A: localhost | l.ports, B: m.A})
	case wire.Data, wire.End:
		l.tell(wire.Message{Op: m.Op, ID: peer, Data: m.Data})
	case wire.Taken:
		l.tell(wire.Message{Op: wire.Room, ID: peer, A: m.A})
	case wire.Datagram:
		l.tell(wire.Message{Op: wire.Datagram, ID: l.bound[port], A: localhost | m.B&0xffff, Data: m.Data})
	case wire.Close:
		for port, id := range l.bound {
			if id == m.ID {
				delete(l.bound, port)
			}
		}
		if m.A == 1 {
			l.tell(wire.Message{Op: wire.Failed, ID: peer, A: int64(syscall.ECONNRESET)})
		} else {
			l.tell(wire.Message{Op: wire.End, ID: peer})
		}
	}
}
