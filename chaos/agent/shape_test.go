//go:build linux

package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestShapingDelaysLosesAndReordersPacketsInARealKernel(t *testing.T) {
	if os.Getenv(inNamespace) == "" {
		inOwnNamespace(t)
		return
	}
	loopbackUp(t)
	listener, err := net.ListenPacket("udp4", "127.0.0.2:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	arrives := func(d time.Duration) (string, bool) {
		buffer := make([]byte, 10)
		listener.SetReadDeadline(time.Now().Add(d))
		n, _, err := listener.ReadFrom(buffer)
		return string(buffer[:n]), err == nil
	}
	send := func(texts ...string) time.Time {
		conn, err := net.Dial("udp4", listener.LocalAddr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()

		began := time.Now() // a later time could be after the delay has begun
		for _, text := range texts {
			if _, err := io.WriteString(conn, text); err != nil {
				t.Fatal(err)
			}
		}
		return began
	}
	const soon, never = 5 * time.Second, 200 * time.Millisecond // timeouts for packets that must arrive, and for packets that must not

	s := shape(t, "--delay", "100ms")
	sent := send("one", "two")
	for _, want := range []string{"one", "two"} {
		if got, ok := arrives(soon); !ok || got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	if took := time.Since(sent); took < 95*time.Millisecond {
		t.Errorf("the packets were delayed by only %v, want 100 ms", took)
	}
	if p := s.passed(); p.Packets != 2 || p.Released != 2 || p.Held < 190*time.Millisecond || p.Bytes == 0 {
		t.Errorf("want two packets with a delay of 100 ms each, got %+v", p)
	}
	s.stop()

	_, port, _ := net.SplitHostPort(listener.LocalAddr().String())
	for selected, lost := range map[string]uint64{port: 1, "1": 0} {
		s = shape(t, "--loss", "1", "--port", selected)
		send("x")
		if _, ok := arrives(map[uint64]time.Duration{0: soon, 1: never}[lost]); ok != (lost == 0) || s.passed().Packets != lost {
			t.Errorf("with the fault at port %s, whether a packet to port %s arrived: %v; the fault affected %+v, want %d packets", selected, port, ok, s.passed(), lost)
		}
		s.stop()
	}

	s = shape(t, "--loss", "1")
	send("lost")
	if got, ok := arrives(never); ok {
		t.Errorf("the packet %q arrived, although all packets must be lost", got)
	}
	if p := s.passed(); p.Lost != 1 {
		t.Errorf("want one lost packet, got %+v", p)
	}
	s.stop()

	s = shape(t, "--duplicate", "1")
	send("twice")
	for range 2 {
		if got, ok := arrives(soon); !ok || got != "twice" {
			t.Fatalf("want the packet \"twice\" two times, got %q", got)
		}
	}
	if got, ok := arrives(never); ok {
		t.Errorf("the duplicate was duplicated again: %q", got)
	}
	s.stop()

	s = shape(t, "--reorder", "1", "--delay", "10s")
	send("first", "second")
	if got, _ := arrives(soon); got != "second" {
		t.Errorf("the packet \"second\" must arrive first, but %q arrived", got)
	}
	if p := s.passed(); p.Reordered != 1 {
		t.Errorf("want one reordered packet, got %+v", p)
	}
	s.stop()
	if got, _ := arrives(soon); got != "first" {
		t.Errorf("want the waiting packet \"first\" after agent shape has ended, got %q", got)
	}

	s = shape(t, "--rate", "1000")
	sent = send("0123456789", "0123456789", "0123456789") // 38 bytes each with their headers
	for range 3 {
		arrives(soon)
	}
	if took := time.Since(sent); took < 110*time.Millisecond {
		t.Errorf("114 bytes at 1000 bytes a second took only %v, want 114 ms", took)
	}
	s.stop()
	send("free")
	if got, ok := arrives(soon); !ok || got != "free" {
		t.Errorf("want the packet \"free\" without a delay after agent shape has ended, got %q", got)
	}
}

const isShaper = "RAFTLAB_TEST_IS_SHAPER"

// The shaper cannot read while it is stopped, so the packets of a burst wait in its buffer.
func TestTheShaperKeepsABurstOfPacketsAndCountsThoseThatDoNotFit(t *testing.T) {
	if os.Getenv(inNamespace) == "" {
		inOwnNamespace(t)
		return
	}
	if os.Getenv(isShaper) != "" {
		if err := run([]string{"shape", "--peer", "127.0.0.2/out", "--delay", "1ms"}, os.Stdin, os.Stdout); err != nil {
			t.Fatal(err)
		}
		return
	}
	loopbackUp(t)
	program := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^"+t.Name()+"$")
	program.Env = append(os.Environ(), isShaper+"=1")
	stdin, _ := program.StdinPipe()
	stdout, _ := program.StdoutPipe()
	if err := program.Start(); err != nil {
		t.Fatal(err)
	}
	s := shaping{t: t, lines: bufio.NewScanner(stdout), stdin: stdin}
	if !s.lines.Scan() || s.lines.Text() != `"ready"` {
		t.Fatalf("agent shape must print ready, but printed %q", s.lines.Text())
	}
	program.Process.Signal(syscall.SIGSTOP)
	send := func() {
		conn, err := net.Dial("udp4", "127.0.0.2:9")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := conn.Write(make([]byte, 60_000)); err != nil {
			t.Fatal(err)
		}
	}
	const sent = 700
	for range sent {
		send()
	}
	program.Process.Signal(syscall.SIGCONT)
	p := s.passed()
	for ; p.Packets+p.Overflowed < sent; p = s.passed() {
		send() // the shaper notices missing packets when the next packet arrives
	}
	fit := uint64(200)
	if fd, _ := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0); unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 1) != nil {
		fit = 1 // without root, the kernel limits the size of the buffer
	}
	if p.Packets < fit || p.Overflowed == 0 {
		t.Errorf("the test sent at least %d packets; the shaper received %d and counted %d as lost; want at least %d received and one lost", sent, p.Packets, p.Overflowed, fit)
	}
	stdin.Close()
	if err := program.Wait(); err != nil {
		t.Error(err)
	}
}

// shaping runs `agent shape` in this process.
type shaping struct {
	t     *testing.T
	stdin io.WriteCloser
	lines *bufio.Scanner
	done  chan error
}

func shape(t *testing.T, args ...string) shaping {
	t.Helper()
	in, stdin := io.Pipe()
	stdout, out := io.Pipe()
	s := shaping{t: t, stdin: stdin, lines: bufio.NewScanner(stdout), done: make(chan error, 1)}
	go func() {
		err := run(append([]string{"shape", "--peer", "127.0.0.2/out"}, args...), in, out)
		out.CloseWithError(errors.Join(err, io.EOF))
		s.done <- err
	}()
	if !s.lines.Scan() || s.lines.Text() != `"ready"` {
		t.Fatalf("agent shape must print ready, but printed %q; error: %v", s.lines.Text(), <-s.done)
	}
	return s
}

func (s shaping) passed() Passed { s.t.Helper(); return s.all()[0] }

func (s shaping) all() (p []Passed) {
	s.t.Helper()
	fmt.Fprintln(s.stdin)
	if !s.lines.Scan() || json.Unmarshal(s.lines.Bytes(), &p) != nil || len(p) == 0 {
		s.t.Fatalf("agent shape must print the counters of each peer, but printed %q", s.lines.Text())
	}
	return p
}

func (s shaping) stop() {
	s.t.Helper()
	s.stdin.Close()
	if err := <-s.done; err != nil {
		s.t.Fatal(err)
	}
}

func TestInvalidShapingOptionsAreUsageErrors(t *testing.T) {
	for _, args := range []string{"", "--peer x", "--peer 10.0.0.1 --loss much", "--peer 10.0.0.1 now", "--peer 10.0.0.1 --number 0"} {
		if err := run(append([]string{"shape"}, strings.Fields(args)...), nil, io.Discard); !errors.Is(err, errUsage) {
			t.Errorf("agent shape %s: got the error %v, want a usage error", args, err)
		}
	}
}
