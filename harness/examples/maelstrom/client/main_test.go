package main

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

// exchange executes an operation at a bridge that gives a fixed reply. It returns the request, and the answer without its error.
func exchange(t *testing.T, op operation, reply string) (request, answer string) {
	t.Helper()
	requests := make(chan []byte, 1)
	bridge := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		requests <- body
		io.WriteString(w, reply)
	}))
	op.Endpoint = bridge.Listener.Addr().String()
	op.Timeout = 60

	result := execute(op)
	bridge.Close()
	close(requests)

	delete(result, "error")
	text, _ := json.Marshal(result)
	return string(<-requests), string(text)
}

func TestRequestsHaveOnlyIntegers(t *testing.T) {
	for function, want := range map[string]string{
		"get": `{"key":7,"type":"read"}`,
		"put": `{"key":7,"type":"write","value":170003}`,
		"cas": `{"from":10000,"key":7,"to":170003,"type":"cas"}`,
	} {
		got, _ := exchange(t, operation{Function: function, Key: "k7", Value: "c3-17", Expect: "c0-1"}, `{}`)
		if got != want {
			t.Errorf("%s sends %s, want %s", function, got, want)
		}
	}
}

func TestATextWithoutANumberOfItsOwnIsNotSent(t *testing.T) {
	for _, op := range []operation{
		{Function: "put", Key: "k07", Value: "c3-17"},
		{Function: "put", Key: "raftlab-leader", Value: "c3-17"},
		{Function: "put", Key: "k7", Value: "c3-17 with padding"},
		{Function: "put", Key: "k7", Value: "c10003-16"},
		{Function: "delete", Key: "k7"},
	} {
		request, answer := exchange(t, op, `{"type":"write_ok"}`)
		if request != "" || answer != `{"outcome":"failed"}` {
			t.Errorf("%+v sends %q, and gets the answer %s", op, request, answer)
		}
	}
}

func TestOnlyADefiniteErrorIsAFailure(t *testing.T) {
	const failed, unknown = `{"outcome":"failed"}`, `{"outcome":"unknown"}`
	for _, c := range []struct{ function, reply, want string }{
		{"get", `{"type":"read_ok","value":170003}`, `{"outcome":"ok","value":"c3-17"}`},
		{"get", `{"type":"read_ok","value":170003.0}`, `{"outcome":"ok","value":"c3-17"}`},
		{"get", `{"type":"read_ok","value":[1]}`, `{"outcome":"ok","value":"[1]"}`},
		{"get", `{"type":"read_ok","value":null}`, `{"outcome":"ok","value":null}`},
		{"get", `{"type":"error","code":20}`, `{"outcome":"ok","value":null}`},
		{"get", `{"type":"read_ok"}`, unknown},
		{"put", `{"type":"write_ok"}`, `{"outcome":"ok"}`},
		{"put", `{"type":"cas_ok"}`, unknown},
		{"put", `{"type":"error","code":11}`, failed},
		{"put", `{"type":"error","code":14}`, failed},
		{"put", `{"type":"error","code":0}`, unknown},
		{"put", `{"type":"error","code":13}`, unknown},
		{"put", `{"type":"error","code":1000}`, unknown},
		{"put", `no JSON`, unknown},
		{"cas", `{"type":"cas_ok"}`, `{"outcome":"ok","swapped":true}`},
		{"cas", `{"type":"error","code":20}`, `{"outcome":"ok","swapped":false}`},
		{"cas", `{"type":"error","code":22}`, `{"outcome":"ok","swapped":false}`},
		{"cas", `{"type":"error","code":30}`, failed},
	} {
		_, got := exchange(t, operation{Function: c.function, Key: "k7", Value: "c3-17", Expect: "c0-1"}, c.reply)
		if got != c.want {
			t.Errorf("%s with the reply %s gets the answer %s, want %s", c.function, c.reply, got, c.want)
		}
	}
}
