package server

import (
	"context"
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"raftlab/raft"
)

func TestARequestEndsAtItsTimeoutAlthoughItsTimerBeginsLate(t *testing.T) {
	m, fake := startFake(t, nil)
	fake.read = func(ctx context.Context) (raft.Index, error) {
		deadline, _ := ctx.Deadline()
		<-ctx.Done()
		if !errors.Is(ctx.Err(), context.DeadlineExceeded) || time.Now().Before(deadline) {
			t.Errorf("the context ended %v after its deadline with %v", time.Since(deadline), ctx.Err())
		}
		return 0, ctx.Err()
	}
	do(t, m, "GET", "/k?timeout=250ms", "").wantError(t, 503, "timeout")
}

func TestAReadDeadlineEndsARunningReadAndTheNextOne(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	tcp, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer time.AfterFunc(time.Minute, func() { tcp.Close() }).Stop()
	defer tcp.Close()
	c, ended := &connection{TCPConn: tcp.(*net.TCPConn)}, make(chan error, 1)
	read := func() {
		_, err := c.Read(make([]byte, 8))
		ended <- err
	}
	c.SetReadDeadline(time.Now())
	read()
	next := <-ended
	c.SetReadDeadline(time.Time{})
	go read()
	eventually(t, "the read runs", func() bool {
		c.readDeadline.mu.Lock()
		defer c.readDeadline.mu.Unlock()
		return c.readDeadline.reads == 1
	})
	c.SetReadDeadline(time.Now())
	if running := <-ended; !errors.Is(next, os.ErrDeadlineExceeded) || !errors.Is(running, os.ErrDeadlineExceeded) {
		t.Errorf("the next read ended with %v and the running one with %v, want the deadline", next, running)
	}
}
