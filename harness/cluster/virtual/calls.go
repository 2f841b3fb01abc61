package virtual

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"raftlab/harness/cluster/virtual/internal/disk"
	"raftlab/harness/cluster/virtual/internal/limit"
	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/internal/virtual/wire"
)

func (g *guest) execute(m wire.Message) (int64, error) {
	wall := m.At + g.process.Skew
	m.At = g.clock.labTime(m.At).UnixNano()

	switch {
	case m.Op == protocol.Exited && m.ID == protocol.Main:
		g.exited = true
	case m.Op == protocol.Exited, m.Op == wire.Print && m.A != protocol.Main && m.ID != wire.Assertions:
		g.jobCall(m)
	case m.Op == wire.Print && m.ID == 1:
		_, _ = g.stdout.Write(m.Data) // the process would not notice a failure either
	case m.Op == wire.Print && m.ID == wire.Assertions:
		_, _ = g.assertions.Write(m.Data)
	case m.Op == wire.Print:
		_, _ = g.stderr.Write(m.Data)
	case m.Op == wire.Refused, m.Op == wire.Ignored:
		g.noteLimit(m)
	case m.Op == protocol.SyncedOutside:
		g.k.limits.Add(fmt.Sprintf("no disk fault hit the files that were synced outside the volumes, such as in %s", m.Data))
	case m.Op == protocol.Busy:
		g.noteBusy(time.Duration(m.A), g.clock.labTime(m.B))
	case m.Op == wire.Broken:
		g.giveUp(errors.New(string(m.Data)))
	case m.Op == wire.Sync, m.Op == wire.SyncAll:
		g.beginSync(m)
	case m.ID >= wire.FirstSocket:
		return g.socketCall(m)
	case g.files != nil:
		return g.fileCall(m, wall)
	}
	return 0, nil
}

// fileCall passes a call to the disk. It returns the error of a fault. Files get the time of the wall clock of their node, which
// the guest shows for them until it restarts.
func (g *guest) fileCall(m wire.Message, wall int64) (unwritten int64, err error) {
	g.syncBefore(m)
	err = g.files.Call(m, wire.FileTime(wall), g.process.File)
	if short, is := err.(disk.ShortWrite); is {
		return short.Unwritten, nil
	}

	var number syscall.Errno
	if err == nil || errors.As(err, &number) || g.ended() {
		return 0, err
	}

	if errors.Is(err, fs.ErrNotExist) {
		err = errors.New("it has changed a file that the lab provides, such as a bind mount; only its own files can change")
	}
	g.giveUp(err)
	return 0, err
}

// age returns how long ago the process has sent a message, by its own clock.
func age(m wire.Message) time.Duration { return time.Since(time.Unix(0, m.At)) }

// noteLimit names in the log and in the verdict a call that does not behave as on Linux.
func (g *guest) noteLimit(m wire.Message) {
	what, function, _ := strings.Cut(string(m.Data), "\x00")
	text := limit.Ignored(what, function)
	if m.Op == wire.Refused {
		text = limit.Refused(what, function)
	}

	// A program can also fail because a call has had no effect.
	dockerRefusesToo := m.Op == wire.Refused && m.A != 0
	if !dockerRefusesToo && !slices.Contains(g.k.lacked, what) {
		g.k.lacked = append(g.k.lacked, what)
		g.missed = what
		g.missedAt = time.Now()
	}

	fmt.Fprintln(g.stderr, "raftlab:", text)
	g.k.limits.Add(text)
}

func errnoOf(err error) syscall.Errno {
	if _, ok := errors.AsType[*net.DNSError](err); ok { // no machine has the address
		return syscall.EHOSTUNREACH
	}
	if errors.Is(err, context.Canceled) { // see socket.dial
		return syscall.ETIMEDOUT
	}

	number := syscall.EIO
	errors.As(err, &number)
	return number
}
