package server

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

func setTokens(t *testing.T, tokens *Tokens, all, read string) {
	t.Helper()
	if err := tokens.Set(strings.Fields(all), nil, strings.Fields(read)); err != nil {
		t.Fatal(err)
	}
}

func TestOnlyTheWatchesOfARemovedTokenEnd(t *testing.T) {
	tokens := new(Tokens)
	setTokens(t, tokens, "all", "old new")
	m := startOne(t, func(c *Config) { c.Tokens = tokens })
	removed, _ := openWatch(t, m, "", "Authorization", "Bearer old")
	kept, _ := openWatch(t, m, "", "Authorization", "Bearer new")
	for _, kind := range []string{"reset", "synced"} {
		removed(kind)
		kept(kind)
	}

	setTokens(t, tokens, "all", "new")
	if end := removed("end"); end.Reason != "unauthorized" {
		t.Errorf("the watch has ended with %+v, want the reason unauthorized", end)
	}

	do(t, m, "GET", "/k", "", "Authorization", "Bearer old").want(t, 401)
	do(t, m, "PUT", "/k", "v", "Authorization", "Bearer all").want(t, 200)
	kept("change")
}

func TestTheEventStreamsOfARemovedTokenEnd(t *testing.T) {
	tokens := new(Tokens)
	m := startOne(t, func(c *Config) { c.Tokens = tokens })
	patient := &http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}

	for _, path := range []string{eventsPath, livePath} {
		setTokens(t, tokens, "old", "")
		request, _ := http.NewRequest("GET", "http://"+m.address+path, nil)
		request.Header.Set("Authorization", "Bearer old")
		reply, err := patient.Do(request)
		if err != nil || reply.StatusCode != 200 {
			t.Fatalf("%s: got %v and the error %v", path, reply, err)
		}
		defer reply.Body.Close()

		setTokens(t, tokens, "new", "")
		if _, err := io.Copy(io.Discard, reply.Body); err != nil {
			t.Errorf("%s has not ended: %v", path, err)
		}
	}
}

func TestNoChangeOfTokensOpensANode(t *testing.T) {
	tokens := new(Tokens)
	setTokens(t, tokens, "all", "")

	for _, all := range [][]string{nil, {""}, {"new", ""}} {
		if err := tokens.Set(all, nil, nil); err == nil || tokens.Own()[0] != "all" {
			t.Errorf("after the tokens %q, the node has %q, and the error is %v", all, tokens.Own(), err)
		}
	}
}
