package docker

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/moby/moby/client"

	"raftlab/internal/harness/kvdtest"
)

func TestARequestAfterCloseLeavesNoConnection(t *testing.T) {
	closed := make(chan struct{}, 2)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Api-Version", "1.44")
		w.Write([]byte("{}"))
	}))
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateClosed {
			closed <- struct{}{}
		}
	}
	server.Start()
	defer server.Close()

	ctx := kvdtest.Deadline(t, 25*time.Second) // after 30 s, the client closes an idle connection by itself
	e, err := ping(ctx, endpoint{host: "tcp://" + server.Listener.Addr().String()})
	if err != nil {
		t.Fatal(err)
	}
	e.close()
	e.addressable(ctx)

	for _, request := range []string{"the ping", "the late request"} {
		select {
		case <-closed:
		case <-ctx.Done():
			t.Fatalf("the connection of %s is still open", request)
		}
	}
}

func TestAnEngineBehindSSHIsAskedThroughSSH(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the port of ssh got plain HTTP") }))
	defer server.Close()
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/ssh", []byte("#!/bin/sh\nread request; : >\"$0.called\"; exit 255\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	t.Setenv("DOCKER_HOST", "ssh://"+server.Listener.Addr().String())

	err := Available(t.Context())

	if !errors.Is(err, ErrUnavailable) || strings.Contains(err.Error(), "start Docker") {
		t.Fatalf("Available returned %v, want an error about the remote engine", err)
	}
	if _, missing := os.Stat(dir + "/ssh.called"); missing != nil && !strings.Contains(err.Error(), "in time") {
		t.Errorf("ssh was not called: %v", err)
	}
}

func TestASocketWithoutPermissionIsNotAnEngineThatIsDown(t *testing.T) {
	for errno, want := range map[syscall.Errno]error{
		syscall.EACCES: fs.ErrPermission, syscall.ENOENT: syscall.ECONNREFUSED, syscall.ECONNREFUSED: syscall.ECONNREFUSED,
	} {
		dial := func(context.Context, string, string) (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Net: "unix", Err: os.NewSyscallError("connect", errno)}
		}
		at := endpoint{host: "unix:///no/such/docker.sock"}
		at.options = []client.Opt{client.WithHost(at.host), client.WithDialContext(dial)}
		_, err := ping(t.Context(), at)

		failed := &unavailable{}
		failed.add(at, err)

		if !errors.Is(failed, want) || strings.Contains(failed.Error(), "start Docker") == (errno == syscall.EACCES) {
			t.Errorf("after %q, the error is %q, want one that is %q", errno, failed, want)
		}
	}
}
