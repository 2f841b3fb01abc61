package promises

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
)

// openListing reads a tree one key at a time, as API.md describes it.
type openListing struct {
	c      *cluster
	query  url.Values
	cursor string
	seen   int
}

const listedKeys = 30

func (c *cluster) beginListing(prefix string) *openListing {
	for i := range listedKeys {
		c.succeed(0, http.MethodPut, fmt.Sprintf("/v1/kv/%s%02d", prefix, i), fmt.Sprint("plant-", prefix, i), "old")
	}
	l := &openListing{c: c, query: url.Values{"prefix": {prefix}, "limit": {"1"}, "values": {"true"}}, cursor: "new"}
	l.continueAt(0)
	return l
}

// continueAt reads the next key at a node. It then overwrites this key, and adds a new one ahead, which the listing must not show.
func (l *openListing) continueAt(node int) {
	t := l.c.t
	t.Helper()
	r, err := l.c.ask(node, http.MethodGet, "/v1/kv?"+l.query.Encode(), map[string]string{"Raft-Listing": l.cursor}, nil)
	must(t, err)
	var page struct {
		Keys  []struct{ Key, Value string }
		Next  string
		Index uint64
	}
	must(t, json.Unmarshal(r.Body, &page))

	key := fmt.Sprintf("%s%02d", l.query.Get("prefix"), l.seen)
	if len(page.Keys) != 1 || page.Keys[0].Key != key || page.Keys[0].Value != "old" {
		t.Fatalf("at n%d, the listing goes on with %s, want the old value of %s", node+1, r.Body, key)
	}
	l.seen++
	l.cursor = r.Header.Get("Raft-Listing")
	l.query.Set("after", page.Next)
	l.query.Set("at", fmt.Sprint(page.Index))

	for _, written := range []string{key, key + "-new"} {
		l.c.succeed(node, http.MethodPut, "/v1/kv/"+written, "rewrite-"+written, "new")
	}
}
