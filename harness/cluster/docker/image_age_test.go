package docker

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/client"
)

const (
	oldImage = "raftlab/raftd:abc"
	oldMark  = oldImage + "-used-20200101T000000Z"
)

// storeWithoutTimes returns a daemon that, like Podman, never says when an image was tagged. It has one old image with these names.
func storeWithoutTimes(t *testing.T, names map[string]bool, containers ...any) *engine {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		route := strings.TrimPrefix(r.URL.Path, "/v1.44")
		var reply any = map[string]any{"Id": "id", "RepoTags": slices.Sorted(maps.Keys(names))}
		switch {
		case route == "/images/json":
			reply = []any{reply}
		case route == "/containers/json":
			reply = containers
		case r.Method == http.MethodPost:
			names[strings.TrimPrefix(r.FormValue("repo"), "docker.io/")+":"+r.FormValue("tag")] = true
		case r.Method == http.MethodDelete:
			delete(names, strings.TrimPrefix(route, "/images/"))
			reply = nil
		}
		json.NewEncoder(w).Encode(reply)
	}))
	t.Cleanup(server.Close)

	api, err := client.New(client.WithHost("tcp://"+server.Listener.Addr().String()), client.WithAPIVersion("1.44"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { api.Close() })
	return &engine{api: api}
}

func TestAnImageThatWasJustUsedStaysWithOneMark(t *testing.T) {
	names := map[string]bool{oldImage: true, oldMark: true}
	e := storeWithoutTimes(t, names)
	if err := e.renewImage(t.Context(), oldImage); err != nil {
		t.Fatal(err)
	}

	_, err := e.removeOldImages(t.Context(), "raftlab/raftd", time.Hour)

	if err != nil || !names[oldImage] || names[oldMark] || len(names) != 2 {
		t.Errorf("the image has the names %v (error %v), want its own and a new mark", names, err)
	}
}

func TestTheImageOfAContainerKeepsItsName(t *testing.T) {
	names := map[string]bool{oldImage: true, oldMark: true}
	e := storeWithoutTimes(t, names, map[string]string{"ImageID": "id"})

	_, err := e.removeOldImages(t.Context(), "raftlab/raftd", time.Hour)

	if err != nil || !names[oldImage] {
		t.Errorf("the image has the names %v (error %v)", names, err)
	}
}

func TestAnUnusedImageKeepsOnlyTheNameThatTheUserGaveIt(t *testing.T) {
	names := map[string]bool{oldImage: true, oldMark: true, "mine:1": true}
	e := storeWithoutTimes(t, names)

	removed, err := e.removeOldImages(t.Context(), "raftlab/raftd", time.Hour)

	if err != nil || !slices.Equal(removed, []string{"image " + oldImage}) || len(names) != 1 || !names["mine:1"] {
		t.Errorf("removed %v (error %v), and left %v", removed, err, names)
	}
}
