package clients

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"raftlab/internal/testenv"
)

// exchange is one operation at the node n1. The node n2 confirms each request.
type exchange struct {
	function string
	reply    string // of n1: the status code, the body, and after a | one header
	want     string // fields of the client's answer; N2 stands for the endpoint of n2
	sends    string // the request that the last node gets; empty: any
}

// inBothTemplates tries each exchange in Python and in Go.
func inBothTemplates(t *testing.T, edits []string, exchanges []exchange) {
	withBothTemplates(t, edits, func(t *testing.T, ask func(object) object) {
		for _, e := range exchanges {
			e.try(t, ask, slices.Contains(edits, "'https'"))
		}
	})
}

// withBothTemplates replaces settings by pairs of old and new text, which are written as in Python, and starts each template.
func withBothTemplates(t *testing.T, edits []string, test func(t *testing.T, ask func(object) object)) {
	testenv.Long(t)
	toGo := strings.NewReplacer("UNKNOWN = r'", "unknown     = `", "'", "`", "KEEP_CONNECTIONS = F", "keepConnections = f", "KEEP_CONNECTIONS = T", "keepConnections = t",
		"HEADERS =", "headers       =", "VALUE_FIELD =", "valueField   =")
	for file, language := range map[string]*strings.Replacer{"client.py": strings.NewReplacer(), "go/client.go": toGo} {
		t.Run(filepath.Base(file), func(t *testing.T) {
			source, err := Files.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			text := string(source)
			for i := 0; i < len(edits); i += 2 {
				old := language.Replace(edits[i])
				if !strings.Contains(text, old) {
					t.Fatalf("the template has no setting %s", old)
				}
				text = strings.Replace(text, old, language.Replace(edits[i+1]), 1)
			}

			test(t, startTemplate(t, filepath.Base(file), text))
		})
	}
}

type object = map[string]any

func startTemplate(t *testing.T, name, source string) (ask func(object) object) {
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	client := exec.Command("python3", path)
	if filepath.Ext(name) == ".go" {
		client = exec.Command("go", "run", path)
	}

	client.Stderr = t.Output()
	operations, _ := client.StdinPipe() // Start fails too
	output, _ := client.StdoutPipe()
	testenv.Require(t, client.Start())
	t.Cleanup(func() {
		operations.Close()
		client.Wait()
	})

	answers := json.NewDecoder(output)
	return func(op object) (answer object) {
		json.NewEncoder(operations).Encode(op)
		if err := answers.Decode(&answer); err != nil {
			t.Fatal(err)
		}
		return answer
	}
}

func (e exchange) try(t *testing.T, ask func(object) object, encrypted bool) {
	requests := make(chan string, 10)
	n2 := replyingNode(t, "200 ", requests, encrypted)
	n1 := replyingNode(t, strings.ReplaceAll(e.reply, "N2", n2), requests, encrypted)
	got := ask(object{"id": 1, "function": e.function, "key": "k", "value": `a "b"`, "expect": "x&y", "timeout": 60,
		"endpoint": n1, "endpoints": object{"n1": n1, "n2": n2}})

	var want object
	if err := json.Unmarshal([]byte("{"+strings.ReplaceAll(e.want, "N2", n2)+"}"), &want); err != nil {
		t.Fatal(err)
	}
	if strings.HasPrefix(fmt.Sprint(got["error"]), "undeclared: ") {
		got["error"] = "undeclared"
		want["error"] = cmp.Or(want["error"], "no question")
	}
	for name, value := range want {
		found, ok := got[name]
		if !ok || !reflect.DeepEqual(found, value) {
			t.Errorf("%s with the reply %q: got %v, want %s", e.function, e.reply, got, e.want)
		}
	}

	var last string
	for len(requests) > 0 {
		last = <-requests
	}
	if e.sends != "" && last != e.sends {
		t.Errorf("%s sent %q, want %q", e.function, last, e.sends)
	}
}

// replyingNode returns the endpoint of a server that always gives one reply. It can also be "down", or "hang up".
func replyingNode(t *testing.T, reply string, requests chan<- string, encrypted bool) string {
	if reply == "down" {
		return net.JoinHostPort(freeAddress(t))
	}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		content, _ := io.ReadAll(r.Body) // the test compares it
		requests <- fmt.Sprintf("%s %s %s", r.Method, r.URL, content)

		status, err := strconv.Atoi(reply[:3])
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		body, header, _ := strings.Cut(reply[4:], "|")
		if name, value, ok := strings.Cut(header, ": "); ok {
			w.Header().Set(name, value)
		}
		w.WriteHeader(status)
		io.WriteString(w, body)
	}))
	if encrypted {
		server.StartTLS()
	} else {
		server.Start()
	}
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

const (
	succeeded = `"outcome":"ok"`
	failed    = `"outcome":"failed"`
	unknown   = `"outcome":"unknown"`
)

// asks is the answer with which a template stops the lab.
const asks = unknown + `,"error":"undeclared"`

// The defaults of some settings, for a test to replace.
const (
	usualConfirmed   = `'^20[014] ($|\{"status":"ok")'`
	usualMismatch    = `'^412'`
	usualNoKey       = `'^404 ($|no such key|.*key_not_found)'`
	usualNotExecuted = `'^(429|503) .*"definite":true'`
	usualNotLeader   = `'^(30[78]|421) '`
)

func TestTheTemplatesFindTheLeaderAmongTheEndpoints(t *testing.T) {
	const atLeader, put = succeeded + `,"endpoint":"N2"`, `PUT /k a "b"`
	inBothTemplates(t, []string{usualNotExecuted, "'^30[278] |not the leader$|ErrWrongLeader'"}, []exchange{
		{"put", "307 |Location: http://n2:8000/k", atLeader, put},
		{"put", "302 |Location: http://n2.cluster", atLeader, put},
		{"put", "308 |Location: http://N2/k", atLeader, put},
		{"put", "503 not the leader|X-Raft-Leader: n2", atLeader, put},
		{"put", `200 {"error":"ErrWrongLeader","hint":"n2:7000"}`, atLeader, put},
		{"put", "503 not the leader: leadership lost|Leader: n2", unknown, ""},
		{"get", "500 node is not the leader", failed + `,"error":"status 500 node is not the leader"`, ""},
		{"put", "307 |Location: http://n7:8000/k", failed, ""},
		{"put", "307 |Location: http://n1:8000/k", failed, ""},
	})
}

func TestTheTemplatesReportOnlyTheDeclaredRefusalOfAFollowerAsReadOnly(t *testing.T) {
	inBothTemplates(t, []string{usualNotLeader, "'^(30[78]|421) |standby'"}, []exchange{
		{"put", "421 ", failed + `,"error":"read-only: status 421"`, ""},
		{"get", "307 |Location: http://n7/k", failed + `,"error":"read-only: status 307 http://n7/k"`, ""},
		{"put", `503 standby "definite":true`, failed + `,"error":"read-only: status 503 standby \"definite\":true"`, ""},
		{"put", `503 "definite":true`, failed + `,"error":"status 503 \"definite\":true"`, ""},
		{"put", "421 |Leader: n2", succeeded + `,"endpoint":"N2"`, ""},
		{"put", `200 {"status":"ok","role":"standby"}`, asks, ""},
	})
}

func TestTheTemplatesReportADefiniteOutcomeOnlyIfTheReplyShowsIt(t *testing.T) {
	inBothTemplates(t, nil, []exchange{
		{"put", "204 ", succeeded, ""},
		{"put", `200 {"status":"ok","value":"lost: no leader"}`, succeeded, ""},
		{"put", "down", failed, ""},
		{"put", `503 {"error":"no_leader","definite":true}`, failed, ""},
		{"put", `504 {"error":"timeout","definite":false}`, unknown, ""},
		{"put", "500 No leader", unknown, ""},
		{"put", "503 not the leader|Leader: n2", unknown, ""},
		{"put", "hang up", unknown, ""},
		{"put", "503 ", unknown, ""},
		{"put", "202 ", asks, ""},
		{"put", `200 {"success":false}`, asks, ""},
		{"put", `200 {"WrongLeader":false,"Err":"OK"}`, asks, ""},
		{"get", "200 lost\n", `"value":"lost"`, ""},
		{"get", "200 v\n", `"value":"v"`, ""},
		{"get", "200 ", `"value":""`, ""},
		{"get", "404 ", `"value":null`, ""},
		{"get", `404 {"error":"key_not_found","definite":true}`, `"value":null`, ""},
		{"get", "500 ", failed, ""},
		{"get", "404 no leader", asks, ""},
		{"delete", "404 no leader", unknown, ""},
		{"get", "200 short|Content-Length: 9", unknown, ""},
		{"get", "200 to the end|Transfer-Encoding: identity", `"value":"to the end"`, ""},
		{"delete", "404 ", succeeded, ""},
		{"delete", "405 ", unknown, ""},
		{"cas", "200 other", `"swapped":false`, "GET /k "},
		{"cas", "200 x&y", failed, "GET /k "},
		{"cas", "200 x&y|ETag: 1", asks, `PUT /k a "b"`},
		{"enqueue", "200 ", failed, ""},
	})
}

func TestTheSettingsOfTheTemplatesDescribeAnotherAPI(t *testing.T) {
	inBothTemplates(t, []string{
		"VALUE_FIELD = ''", "VALUE_FIELD = 'data.value'",
		"'GET /{key}'", "'GET /get?key={key}'",
		"'PUT /{key} {value}'", `'POST /set {"k": "{key}", "v": "{value}"}'`,
		"'DELETE /{key}'", "''",
		"'If-Match'", "'POST /cas/{key}?old={expect} new={value}'",
		"'role, term'", "'role=State, term=Current Term, vote?, commit=log.commit?'",
		usualConfirmed, "'^200 .*done'",
		usualMismatch, `'^200 .*"swapped":false'`,
		usualNoKey, `'^404|"found":false'`,
		usualNotExecuted, `'busy|no leader'`,
		"UNKNOWN = r''", "UNKNOWN = r'pending'",
	}, []exchange{
		{"get", `200 {"data":{"value":"v"}}`, `"value":"v"`, "GET /get?key=k "},
		{"get", `200 {"found":false}`, `"value":null`, ""},
		{"get", `200 {"error":"busy"}`, failed, ""},
		{"put", "200 done", succeeded, `POST /set {"k": "k", "v": "a \"b\""}`},
		{"put", "200 pending", unknown, ""},
		{"delete", "200 done", failed, ""},
		{"cas", "200 done", `"swapped":true`, ""},
		{"cas", `200 {"swapped":false}`, `"swapped":false`, "POST /cas/k?old=x%26y new=a%20%22b%22"},
		{"cas", "409 timed out", unknown, ""},
		{"cas", "404 ", `"swapped":false`, ""},
		{"cas", `500 {"swapped":false,"error":"shutting down"}`, unknown, ""},
		{"cas", `200 {"swapped":false,"error":"no leader","leader":"n2"}`, asks, ""},
		{"status", `200 {"State":"StateLeader","Current Term":7,"vote":2,"log":{"commit":21000000}}`,
			`"value":{"role":"leader","term":7,"vote":"2","commit":"21000000"}`, ""},
		{"status", `200 {"State":false,"Current Term":0}`, `"value":{"role":"follower","term":0,"vote":null}`, ""},
		{"status", "200 Welcome\nState:  Candidate\nCurrent Term: 3\nvote: None", `"value":{"role":"candidate","term":3,"vote":null}`, ""},
		{"status", "307 |Location: http://n2:8000/", failed, ""},
	})
}

func TestAReplyThatTheTemplatesDoNotUnderstandIsNoMissingKey(t *testing.T) {
	inBothTemplates(t, []string{"VALUE_FIELD = ''", "VALUE_FIELD = 'Value'", usualNoKey, "'ErrNoKey'"}, []exchange{
		{"get", `200 {"code":7,"Value":null}`, asks, ""},
		{"get", `200 {"Err":"Fine","val":"v"}`, asks, ""},
		{"get", "200 <html>starting</html>", asks, ""},
		{"get", `200 {"Err":"ErrNoKey","Value":""}`, `"value":null`, ""},
		{"get", `200 {"key":"k","Value":""}`, `"value":""`, ""},
	})
}

func TestTheTemplatesNameTheFieldsThatAStatusLacks(t *testing.T) {
	inBothTemplates(t, []string{"/__pyraft", "", "'role, term'", "'role, term, hash=hsh, commit, aplied=term, snapshot?'"}, []exchange{
		{"status", `200 {"role":"leader","term":1,"commit":"c0ffee"}`,
			`"value":{"role":"leader","term":1,"missing_fields":["hash=hsh","commit","aplied=term"]}`, ""},
		{"status", "404 ", `"value":{"missing_fields":["role","term","hash=hsh","commit","aplied=term"]},"error":"status 404"`, ""},
	})
}

func TestTheTemplatesSendTheirHeaders(t *testing.T) {
	withBothTemplates(t, []string{"HEADERS = ''", "HEADERS = 'X-Request-ID: r{id}'"}, func(t *testing.T, ask func(object) object) {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			io.WriteString(w, strings.TrimRight(r.Header.Get("X-Request-ID"), "0123456789"))
		}))
		defer node.Close()

		got := ask(object{"id": 1, "function": "get", "key": "k", "timeout": 60, "endpoint": node.Listener.Addr().String()})
		if got["value"] != "r" {
			t.Errorf("got %v, want the header without its number", got)
		}
	})
}

func TestTheTemplatesSpeakHTTPS(t *testing.T) {
	large := strings.Repeat("v", 200_000) // in chunks, and in many records
	inBothTemplates(t, []string{"'http'", "'https'"}, []exchange{
		{"put", "307 |Location: https://n2:8000/k", succeeded, `PUT /k a "b"`},
		{"get", "200 " + large, `"value":"` + large + `"`, ""},
		{"put", "hang up", unknown, ""},
		{"put", "down", failed, ""},
	})
}

func TestTheTemplatesSendNoWriteAgainWhenAKeptConnectionBreaks(t *testing.T) {
	edits := []string{"KEEP_CONNECTIONS = False", "KEEP_CONNECTIONS = True", "'PUT /{key} {value}'", "'GET /set/{key}/{value}'"}
	withBothTemplates(t, edits, func(t *testing.T, ask func(object) object) {
		var connections sync.Map
		var requests atomic.Int64
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			if _, isKept := connections.LoadOrStore(r.RemoteAddr, true); isKept {
				panic(http.ErrAbortHandler)
			}
			w.(http.Flusher).Flush() // the reply has chunks
		}))
		defer node.Close()

		put := object{"id": 1, "function": "put", "key": "k", "value": "v", "timeout": 60, "endpoint": node.Listener.Addr().String()}
		var sent int64
		var outcome any = "ok"
		for ; outcome == "ok" && sent < 100; sent++ { // on a slow machine, a connection may have been idle for too long
			outcome = ask(put)["outcome"]
		}

		if outcome != "unknown" || sent == 1 || requests.Load() != sent {
			t.Errorf("put %d was %v after %d requests; want unknown on a kept connection, and one request for each put", sent, outcome, requests.Load())
		}
		if next := ask(put); next["outcome"] != "ok" {
			t.Errorf("the next put got %v, want ok on a new connection", next)
		}
	})
}
