package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

var nodes = []string{"n1", "n2"}

// connect lets one bridge send to another.
func connect(t *testing.T, from, to *network) {
	server := httptest.NewServer(to.handler())
	t.Cleanup(server.Close)
	go from.forward(to.self, server.URL)
}

// received returns the next line for the standard input of a node.
func received(t *testing.T, n *network) string {
	t.Helper()
	select {
	case line := <-n.queues[n.self]:
		return string(line)
	case <-time.After(time.Minute):
		t.Fatalf("%s gets no message", n.self)
		return ""
	}
}

func prints(t *testing.T, n *network, line string) {
	t.Helper()
	err := n.readFrom(strings.NewReader(line + "\n"))
	if err != nil {
		t.Fatal(err)
	}
}

func TestAMessageReachesItsPeerUnchanged(t *testing.T) {
	n1 := newNetwork("n1", nodes)
	n2 := newNetwork("n2", nodes)
	connect(t, n1, n2)
	const line = `{"dest": "n2", "src": "n1", "body": ["any", 12345678901234567890, 1.0]}`

	prints(t, n1, line)

	got := received(t, n2)
	if got != line+"\n" {
		t.Errorf("n2 gets %q", got)
	}
}

func TestAClientGetsTheReplyToItsRequestFromAnyNode(t *testing.T) {
	n1 := newNetwork("n1", nodes)
	n2 := newNetwork("n2", nodes)
	connect(t, n1, n2)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	replies := make(chan json.RawMessage, 1)
	go func() {
		reply, _ := n2.call(ctx, map[string]any{"type": "read"})
		replies <- reply
	}()

	var request struct {
		Src  string
		Body struct {
			ID int `json:"msg_id"`
		}
	}
	json.Unmarshal([]byte(received(t, n2)), &request)
	want := fmt.Sprintf(`{"in_reply_to":%d}`, request.Body.ID)
	for _, body := range []string{`{"in_reply_to":99}`, want} {
		prints(t, n1, fmt.Sprintf(`{"src":"n1","dest":%q,"body":%s}`, request.Src, body))
	}

	got := string(<-replies)
	if got != want {
		t.Errorf("the client gets %q, want %s", got, want)
	}
}

func TestALineThatCannotBeDeliveredGetsAnErrorWithTheCause(t *testing.T) {
	for line, want := range map[string]string{
		`starting up`:                            "standard error",
		`{"src":"n1","dest":null,"body":{}}`:     "no message with src and dest",
		`{"src":"n1","dest":"lin-kv","body":{}}`: "none of Maelstrom's services",
	} {
		err := newNetwork("n1", nodes).readFrom(strings.NewReader(line + "\n"))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s gets the error %v, want one with %q", line, err, want)
		}
	}
}
