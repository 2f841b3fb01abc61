package server

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"raftlab/node/transport"
)

func setTokens(t *testing.T, tokens *Tokens, all, read string) {
	t.Helper()
	if err := tokens.Set(strings.Fields(all), nil, strings.Fields(read), nil); err != nil {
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

	for _, all := range [][]string{{""}, {"new", ""}} {
		if err := tokens.Set(all, nil, nil, nil); err == nil || tokens.Own()[0] != "all" {
			t.Errorf("after the tokens %q, the node has %q, and the error is %v", all, tokens.Own(), err)
		}
	}

	setTokens(t, tokens, "", "")
	m, _ := startFake(t, func(c *Config) { c.Tokens = tokens })
	do(t, m, "GET", "/k", "").want(t, 401)
	do(t, m, "GET", "/k", "", "Authorization", "Bearer all").want(t, 401)
}

func TestTheStreamOfANodeEndsWhenItsTokenIsRemoved(t *testing.T) {
	t.Parallel()
	tokens := new(Tokens)
	setTokens(t, tokens, "old", "")
	m, _ := startFake(t, func(c *Config) {
		c.Tokens = tokens
		c.Stream = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			conn, _, _ := http.NewResponseController(w).Hijack()
			io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n")
			io.Copy(io.Discard, conn)
		})
	})
	request, _ := http.NewRequest("GET", "http://"+m.address+transport.Path, nil)
	request.Header.Set("Authorization", "Bearer old")
	reply, err := (&http.Client{Timeout: time.Minute}).Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()

	setTokens(t, tokens, "new", "")
	_, err = io.Copy(io.Discard, reply.Body)
	if err != nil {
		t.Errorf("the stream has not ended: %v", err)
	}
}

func TestCoversAllAgreesWithASearchOfEachPrefix(t *testing.T) {
	texts := rapid.SliceOfN(rapid.StringOfN(rapid.RuneFrom([]rune("ab/")), 0, 3, -1), 0, 6)
	rapid.Check(t, func(t *rapid.T) {
		prefixes, wanted := texts.Draw(t, "prefixes"), texts.Draw(t, "wanted")
		lacks := slices.ContainsFunc(wanted, func(text string) bool { return !covers(prefixes, text) })
		if coversAll(prefixes, wanted) == lacks {
			t.Errorf("coversAll returns %t", lacks)
		}
	})
}

func TestAPrefixMayNotEndWithinAWordOfAnotherName(t *testing.T) {
	for _, c := range []struct {
		write, read, other string
		valid              bool
	}{
		{"shop", "", "shopping/", false},
		{"", "shop", "shopping/", false},
		{"shop", "", "shop-eu/", false},
		{"t/1", "", "t/10/", false},
		{"café", "", "cafés/", false},
		{"shop", "shopping/", "shopping/", false},
		{"shop shopping/", "", "shopping/", true},
		{"shopping/", "shop", "shopping/", true},
		{"shop/", "", "shopping/", true},
		{"shop", "", "shop/cart/", true},
		{"shop", "", "shop", true},
		{"shop:", "", "shop:cart:", true},
	} {
		err := new(Tokens).Set([]string{"all"}, nil, nil, []Grant{
			{Name: "a", Token: "of-a", Write: strings.Fields(c.write), Read: strings.Fields(c.read)},
			{Name: "b", Token: "of-b", Write: []string{c.other}},
		})
		if (err == nil) != c.valid {
			t.Errorf("%+v has the error %v", c, err)
		}
	}
}
