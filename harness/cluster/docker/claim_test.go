package docker

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moby/moby/client"

	"raftlab/internal/harness/kvdtest"
)

func TestAClaimWaitsForAContainerThatTheEngineStillCreates(t *testing.T) {
	var conflicts atomic.Int32
	var listed atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodPost:
			conflicts.Add(1)
			http.Error(w, "the name is already in use", http.StatusConflict)
		case conflicts.Load() < 2:
			http.NotFound(w, r)
		default:
			listed.Store(true)
			w.Write([]byte("{}"))
		}
	}))
	defer server.Close()

	api, err := client.New(client.WithHost("tcp://"+server.Listener.Addr().String()), client.WithAPIVersion("1.44"))
	if err != nil {
		t.Fatal(err)
	}
	defer api.Close()
	c := &Containers{}
	c.init(&engine{api: api}, "run", "image", defaultAgentPath)

	err = c.claimName(kvdtest.Deadline(t, time.Minute), "slow")
	if err != nil || !listed.Load() {
		t.Errorf("the claim has returned %v after %d conflicts, before the engine listed the container", err, conflicts.Load())
	}
}
