package docker

import (
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"raftlab/harness/internal/kvdtest"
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
