package docker

import (
	"errors"
	"io"
	"net"
	"slices"
	"syscall"
	"testing"
	"time"

	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/kvdtest"
)

func TestTheSocketsOfAContainerAreThoseOfItsLatestStart(t *testing.T) {
	c, _ := startKVD(t, 1)
	ctx := kvdtest.Deadline(t, 2*time.Minute)
	in := c.Inside()

	// await polls, because the node opens its port some time after its start.
	await := func(what string, done func() (bool, error)) {
		t.Helper()
		for poll := time.Tick(50 * time.Millisecond); ; <-poll {
			ok, err := done()
			if err != nil {
				t.Fatalf("wait for %s: %v", what, err)
			}
			if ok {
				return
			}
		}
	}
	listens := func() (bool, error) {
		ports, err := in.Listening(ctx, "n1")
		return slices.Equal(ports, []int{8000}), err
	}

	await("the port", listens)
	if err := errors.Join(c.Kill(ctx, "n1", syscall.SIGKILL), c.Start(ctx, "n1")); err != nil {
		t.Fatal(err)
	}
	await("the port after a restart", listens)

	endpoint, err := in.Endpoint(ctx, "n1", 8000)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := net.Dial("tcp", endpoint)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	const halfARequest = "GET / HTTP/1.1\r\n"
	if _, err := io.WriteString(conn, halfARequest); err != nil {
		t.Fatal(err)
	}
	await("the connection", func() (bool, error) {
		all, err := in.Connections(ctx, "n1")
		return slices.ContainsFunc(all, func(c containers.Connection) bool {
			return c.Accepted && c.Open && c.Port == 8000 && c.Bytes == uint64(len(halfARequest))
		}), err
	})
}
