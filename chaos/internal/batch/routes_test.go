package batch

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"raftlab/chaos"
)

func TestThePageListsTheRoutesThatNoNodeOfAnyRunHasServed(t *testing.T) {
	const registered = `{"level":"INFO","msg":"lab: routes","node":"n1:7000","routes":["GET /","PUT /{key}","POST /v1/add/{key}","GET /livez"]}` + "\n"
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"a/nodes/n1/log": {Data: []byte(registered + "no JSON\n" + `{"msg":"lab: first request","route":"PUT /{key}"}` + "\n")},
		"b/nodes/n1/log": {Data: []byte(registered + `{"msg":"rejected a request","route":"GET /"}` + "\n")},
		"b/nodes/n2/log": {Data: []byte(`{"msg":"lab: first request","route":"GET /livez"}`)},
	})
	if err != nil {
		t.Fatal(err)
	}

	var table Table
	for _, name := range []string{"a", "b"} {
		row := ended(name, "raftd", chaos.Pass)
		row.routes = readRoutes(dir + "/" + name)
		table = append(table, row)
	}

	if got := table.UnsentRoutes(); !slices.Equal(got, []string{"GET /", "POST /v1/add/{key}"}) {
		t.Errorf("got %q", got)
	}
	if !strings.Contains(written(t, table, t.TempDir(), HTMLFile), "<code>POST /v1/add/{key}</code>") {
		t.Error("the page lacks the route")
	}
}
