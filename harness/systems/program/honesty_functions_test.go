package program

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/internal/host/programfile"
	"raftlab/internal/testenv"
	"raftlab/linearizability"
)

// onlyOne is a client that has the one function FUNCTION. After an error, it does AFTER.
const onlyOne = `#!/usr/bin/env python3
import http.client, json, sys
def send(op):
    server = http.client.HTTPConnection(op["endpoint"], timeout=op["timeout"])
    server.request("POST", "/", op.get("value", ""))
    return {"outcome": "ok", "value": server.getresponse().status}
for op in map(json.loads, sys.stdin):
    if op["function"] != "FUNCTION":
        sys.exit("called with " + op["function"])
    try:
        answer = send(op)
    except Exception:
        answer = AFTER
    print(json.dumps({"id": op["id"], **answer}), flush=True)
`

func program(t *testing.T, source string) []string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "client.py")
	if err := programfile.Write(path, source); err != nil {
		t.Fatal(err)
	}
	return []string{path}
}

func TestAClientWithoutRegistersIsTestedWithItsOwnFunction(t *testing.T) {
	testenv.Long(t)
	needs(t, "python3")
	for name, c := range map[string]struct{ function, after, wrong string }{
		"an honest add":           {"add", `{"outcome": "unknown"}`, ""},
		"ids":                     {"generate", `{"outcome": "unknown"}`, ""},
		"an enqueue that fails":   {"enqueue", `{"outcome": "failed"}`, "reports unknown if the connection breaks before the reply"},
		"an append that is again": {"append", `send(op)`, "sends each write once"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
			defer server.Close()
			command := program(t, strings.NewReplacer("FUNCTION", c.function, "AFTER", c.after).Replace(onlyOne))
			options := Options{Command: command, Functions: []linearizability.Kind{linearizability.Kind(c.function)}}
			claims, err := Honesty{Options: options, Endpoint: server.Listener.Addr().String(), Timeout: 5 * time.Second}.Test(t.Context())
			wrong := append(slices.DeleteFunc(slices.Clone(claims), func(c Claim) bool { return c.Wrong == "" }), Claim{})
			if err != nil || len(claims) == 0 || wrong[0].Text != c.wrong {
				t.Errorf("got %+v and the error %v, want %q as the first wrong claim", claims, err, c.wrong)
			}
		})
	}
}

func TestAClientThatRefusesDeleteAndCasIsNotCalledWrong(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	needs(t, "python3")
	source, err := os.ReadFile(examples + "client.py")
	if err != nil {
		t.Fatal(err)
	}
	const begin = "def execute(op):\n"
	refuses := begin + "    if op['function'] in ('delete', 'cas'):\n        return {'outcome': 'failed', 'error': 'not here'}\n"
	options := Options{Command: program(t, strings.Replace(string(source), begin, refuses, 1))}
	claims, err := Honesty{Options: options, Timeout: 5 * time.Second}.Test(t.Context())
	left := slices.DeleteFunc(claims, func(c Claim) bool { return c.Wrong+c.Untested == "" })
	if err != nil || len(left) != 3 || slices.ContainsFunc(left, func(c Claim) bool { return c.Wrong != "" || c.Required || c.Lacks == "" }) {
		t.Errorf("got %+v and the error %v, want three claims that are left out", left, err)
	}
}
