package server

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// The routes of raftd are compatible with PyRaft, another key-value store. This test sends requests that a PyRaft cluster of
// three nodes answers wrongly.
func TestRequestsThatPyRaftAnswersWronglyWork(t *testing.T) {
	members, _ := startThree(t, nil)

	// PyRaft acknowledges a write before it is applied, so a GET directly after the PUT can find nothing.
	for i := range 30 {
		path, value := fmt.Sprintf("/pair%d", i), fmt.Sprint(i)
		do(t, members[i%3], "PUT", path, value).want(t, 200)
		if got := do(t, members[(i+1)%3], "GET", path, "").want(t, 200).body; got != value {
			t.Errorf("GET of %s after a PUT returned %q, want %q", path, got, value)
		}
	}
	// In PyRaft a DELETE of a missing key puts all three nodes into an endless loop.
	for _, m := range members {
		do(t, m, "DELETE", "/missing", "").want(t, 200)
	}
	// PyRaft answers 500 to a GET of a list or number, and refuses to store 0, false, "", [] and {}.
	for i, value := range []string{"[1,2]", "7", "0", "false", `""`, "[]", "{}", "null"} {
		do(t, members[i%3], "PUT", "/json", value, "Content-Type", "application/json").want(t, 200)
		for _, m := range members {
			if got := do(t, m, "GET", "/json", "").want(t, 200); got.body != value || got.h.Get("Content-Type") != "application/json" {
				t.Errorf("GET of the JSON value %s returned %q, want the same value as application/json", value, got.body)
			}
		}
	}
	// PyRaft answers 500 to malformed JSON.
	do(t, members[1], "PUT", "/json", "{", "Content-Type", "application/json").wantError(t, 400, "bad_json")
	// PyRaft's followers redirect a PUT with status 302. curl -L then loses the body, and Go's client sends a GET instead of the
	// PUT and reports status 200.
	request, err := http.NewRequestWithContext(t.Context(), "PUT", "http://"+members[1].address+"/body", strings.NewReader("all of it"))
	if err != nil {
		t.Fatal(err)
	}
	response, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	if got := do(t, members[2], "GET", "/body", "").want(t, 200).body; response.StatusCode != 200 || got != "all of it" {
		t.Errorf("a PUT to a follower returned status %d and stored %q, want status 200 and \"all of it\"", response.StatusCode, got)
	}
	// PyRaft accepts a PUT of a reserved name, such as healthz.
	do(t, members[0], "PUT", "/healthz", "v").wantError(t, 405, "reserved_name")
	// After all these requests, the three nodes still answer and have the same state.
	states := map[string]bool{}
	for _, m := range members {
		do(t, m, "GET", "/body", "").want(t, 200)
		var s statusReply
		decode(t, do(t, m, "GET", "/__pyraft/status", "").want(t, 200), &s)
		states[fmt.Sprint(s.Applied, " ", s.Hash)] = true
	}
	if len(states) != 1 {
		t.Errorf("the nodes have different applied indexes or state hashes: %v", states)
	}
}
