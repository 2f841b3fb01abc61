package virtual

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"raftlab/harness/cluster/virtual/internal/network"
	"raftlab/internal/testenv"
)

// behaviours is what programs see on Linux. Each row runs on the real thing and in virtual time, so the table cannot be wrong about
// Linux, and virtual time cannot be kinder. The rows assert no upper limit of a time.
var behaviours = []struct {
	name    string
	network func(*testing.T, connection)
	disk    func(*testing.T, diskUser)
}{
	{name: "concurrent writes do not mix", network: func(t *testing.T, c connection) {
		const size, writers, each = 100_000, 4, 40 // more than a connection holds
		var all sync.WaitGroup
		defer all.Wait()
		for w := range writers {
			all.Go(func() {
				for range each {
					c.near.Write(bytes.Repeat([]byte{byte(w)}, size))
				}
			})
		}
		frame, mixed := make([]byte, size), 0
		for range writers * each {
			_, err := io.ReadFull(c.far, frame)
			must(t, err)
			if bytes.Count(frame, frame[:1]) != size {
				mixed++
			}
		}
		if mixed > 0 {
			t.Errorf("%d frames contain the bytes of several writes", mixed)
		}
	}},
	{name: "the peer of a killed process reads its data and then EOF", network: func(t *testing.T, c connection) {
		c.far.Write([]byte("half"))
		c.killFar()
		if text, err := io.ReadAll(c.near); string(text) != "half" || err != nil {
			t.Errorf("read %q and the error %v", text, err)
		}
	}},
	{name: "a kill with unread data is a reset, which only one call reports", network: func(t *testing.T, c connection) {
		c.near.Write([]byte("ab"))
		c.far.Read(make([]byte, 1))
		c.killFar()
		_, first := c.near.Read(make([]byte, 1))
		_, second := c.near.Read(make([]byte, 1))
		_, written := c.near.Write([]byte("c"))
		if !errors.Is(first, syscall.ECONNRESET) || second != io.EOF || !errors.Is(written, syscall.EPIPE) {
			t.Errorf("two reads and a write returned: %v; %v; %v", first, second, written)
		}
	}},
	{name: "the first write to a closed connection succeeds, and a later one fails", network: func(t *testing.T, c connection) {
		c.far.Close()
		io.ReadAll(c.near)
		_, err := c.near.Write([]byte("lost"))
		for must(t, err); err == nil; {
			_, err = c.near.Write(make([]byte, 1<<16))
		}
		if !errors.Is(err, syscall.EPIPE) {
			t.Errorf("the write returned %v", err)
		}
	}},
	{name: "the sender does not notice a heal before its timer expires", network: func(t *testing.T, c connection) {
		heal, began := c.dropAt(c.far), time.Now()
		c.near.Write([]byte("x"))
		time.AfterFunc(outage, heal)
		_, err := c.far.Read(make([]byte, 1))
		if took := time.Since(began); err != nil || took < afterOutage {
			t.Errorf("after a cut of %v, the data arrived at %v (error %v)", outage, took, err)
		}
	}},
	{name: "a cut of the acknowledgements stops the data too", network: func(t *testing.T, c connection) {
		heal, began := c.dropAt(c.near), time.Now()
		c.near.Write([]byte("x"))
		time.AfterFunc(outage, func() { c.near.Write([]byte("y")); heal() })
		_, err := io.ReadFull(c.far, make([]byte, 2))
		if took := time.Since(began); err != nil || took < afterOutage {
			t.Errorf("after a cut of %v, the second write arrived at %v (error %v)", outage, took, err)
		}
	}},
	{name: "a user timeout ends a connection whose data gets no answer", network: func(t *testing.T, c connection) {
		c.setNear(network.Options{UserTimeout: 300 * time.Millisecond})
		c.dropAt(c.far)
		began := time.Now()
		c.near.Write([]byte("x"))
		if _, err := c.near.Read(make([]byte, 1)); !errors.Is(err, syscall.ETIMEDOUT) || time.Since(began) < 250*time.Millisecond {
			t.Errorf("the read returned %v after %v", err, time.Since(began))
		}
	}},
	{name: "probes end an idle connection, and its peer learns that by a reset", network: func(t *testing.T, c connection) {
		testenv.Long(t)
		c.setNear(network.Options{KeepAlive: true, Idle: time.Second, Interval: time.Second, Probes: 1})
		heal := c.dropAt(c.far)
		_, near := c.near.Read(make([]byte, 1))
		heal()
		c.far.Write([]byte("x"))
		if _, far := c.far.Read(make([]byte, 1)); !errors.Is(near, syscall.ETIMEDOUT) || !errors.Is(far, syscall.ECONNRESET) && far != io.EOF {
			t.Errorf("the reads returned %v and %v", near, far)
		}
	}},
	{name: "a torn write keeps any of its sectors, but neither all nor none", disk: func(t *testing.T, m diskUser) {
		outcomes := []string{"x..", ".x.", "..x", "xx.", "x.x", ".xx"}
		if testing.Short() { // each seed mounts a disk
			outcomes = []string{"x.", ".x"}
		}
		reaches(t, outcomes, func(seed uint64) string {
			kept := bytes.Repeat([]byte("."), len(outcomes[0]))
			for at, b := range m.tear(t, seed, bytes.Repeat([]byte("x"), len(kept)*512)) {
				if b != 0 {
					kept[at/512] = b
				}
			}
			return string(kept)
		})
	}},
	{name: "a kill can fall between a truncation and the next write", disk: func(t *testing.T, m diskUser) {
		reaches(t, []string{"", "state"}, func(seed uint64) string { return string(m.killWhileRewriting(t, seed, "state")) })
	}},
}

// Linux sends data again after about 0.2, 0.6 and 1.4 s. If its first try is a probe (RFC 8985), the times are 0.2, 0.4, 0.8 and 1.6 s.
const (
	outage      = 1100 * time.Millisecond
	afterOutage = 1300 * time.Millisecond
)

// reaches tries seeds until each of the outcomes has occurred. No other outcome may occur.
func reaches(t *testing.T, outcomes []string, try func(seed uint64) string) {
	seen := map[string]bool{}
	for seed := uint64(1); len(seen) < len(outcomes); seed++ {
		if seed > 500 {
			t.Fatalf("500 seeds gave only %q of %q", slices.Sorted(maps.Keys(seen)), outcomes)
		}
		outcome := try(seed)
		if seen[outcome] = true; !slices.Contains(outcomes, outcome) {
			t.Fatalf("seed %d gave %q, which is none of %q", seed, outcome, outcomes)
		}
	}
}

// connection is a TCP connection with its faults.
type connection struct {
	near, far net.Conn
	killFar   func()                           // kills the process that has the far end
	dropAt    func(end net.Conn) (heal func()) // drops all packets to this end
	setNear   func(network.Options)            // sets the timeouts of the near end
}

// diskUser runs a program on a disk, ends it, and returns the content of its file.
type diskUser interface {
	// tear writes to an empty, durable file, and cuts the power with Keep "some".
	tear(t *testing.T, seed uint64, data []byte) []byte
	// killWhileRewriting kills a program that truncates its file and writes the text again and again.
	killWhileRewriting(t *testing.T, seed uint64, text string) []byte
}

func TestVirtualTimeIsNoKinderThanLinux(t *testing.T) {
	testenv.Long(t)
	for _, b := range behaviours {
		t.Run(b.name, func(t *testing.T) {
			if b.disk != nil {
				t.Run("FUSE", func(t *testing.T) { b.disk(t, newFUSE(t)) })
				t.Run("virtual", func(t *testing.T) { b.disk(t, inMemory{}) })
				return
			}
			t.Run("sockets", func(t *testing.T) { b.network(t, sockets(t)) })
			t.Run("virtual", func(t *testing.T) { inVirtualTime(t, b.network) })
		})
	}
}
