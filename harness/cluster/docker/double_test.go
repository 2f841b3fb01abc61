package docker

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path"
	"slices"
	"testing"
	"time"

	"github.com/moby/moby/client"

	"raftlab/internal/harness/kvdtest"
)

func TestTheAddressOfAStoppedDoubleIsNotFree(t *testing.T) {
	const address = "10.0.0.101"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch path.Base(path.Dir(r.URL.Path)) {
		case "networks":
			fmt.Fprint(w, "{}")
		case "containers":
			fmt.Fprintf(w, `[{"Id": "double", "Labels": {%q: "True"}}]`, composeOneOff)
		case "double":
			fmt.Fprintf(w, `{"NetworkSettings": {"Networks": {"net": {"IPAMConfig": {"IPv4Address": %q}}}}}`, address)
		}
	}))
	defer server.Close()

	api, err := client.New(client.WithHost("tcp://"+server.Listener.Addr().String()), client.WithAPIVersion("1.44"))
	if err != nil {
		t.Fatal(err)
	}
	defer api.Close()

	free, err := (&engine{api: api}).freeIn(kvdtest.Deadline(t, time.Minute), "net", "project")
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Contains(free.taken, netip.MustParseAddr(address)) {
		t.Errorf("%v are taken, want %s", free.taken, address)
	}
}
