package launch

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestARunningProjectOfRaftdNeedsNoClient(t *testing.T) {
	engine := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `[{"Image": "raftlab/node:dev", "Labels": {"com.docker.compose.project": "ours"}},
			{"Image": "mydb", "Labels": {"com.docker.compose.project": "other"}}]`)
	}))
	defer engine.Close()
	t.Setenv("DOCKER_HOST", "tcp://"+engine.Listener.Addr().String())

	for project, isRaftd := range map[string]bool{"ours": true, "other": false} {
		f := NewFlags()
		f.Project = project
		err := composeBackend{}.checkFlags(f)
		if (err == nil) != isRaftd || f.System != raftd.name {
			t.Errorf("%s: the system is %q, and the error %v", project, f.System, err)
		}
	}
}
