package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"strings"
)

// Listed describes a key that List has returned.
type Listed struct {
	Key         string  `json:"key"`
	Version     Version `json:"-"`
	Size        int     `json:"size"`
	ContentType string  `json:"content_type"`
	ETag        string  `json:"etag"`
}

// List returns a page of the keys that begin with prefix, in sorted order and without their values. A page has at most limit
// keys, or 100 if limit is 0. If further keys exist, `more` is true. For the first page, `after` must be empty. For the next
// page, `after` must be the last key of this page.
//
// All pages that a Client reads in this way show the state of the first one. If the keys of a later page may have changed since, the Error
// has the code "list_changed". For keys that change all the time, take the first event of a Watch, which is one state too.
func (c *Client) List(ctx context.Context, prefix, after string, limit int) (keys []Listed, more bool, err error) {
	p, err := nextPage(ctx, c, listCall(prefix, after, limit), list[Listed])
	keys, more = p.Keys, p.Next != ""
	for i := range keys {
		keys[i].Key = p.returned(keys[i].Key)
		keys[i].Version = versionOf(keys[i].ETag)
		if keys[i].Version == 0 {
			return nil, false, noVersion(keys[i].Key)
		}
	}
	return keys, more, err
}

// Entry is a key with its value.
type Entry struct {
	Key   string
	Value Value
}

// ListValues is List with values. A page ends before its values exceed 1 MiB.
func (c *Client) ListValues(ctx context.Context, prefix, after string, limit int) (entries []Entry, more bool, err error) {
	p, err := nextPage(ctx, c, listCall(prefix, after, limit), listValues)
	return p.Keys, p.Next != "", err
}

// page is the reply to a list.
type page[Key any] struct {
	Keys     []Key
	Prefixes []string // only with a delimiter
	Next     string
	Index    Version
	Ahead    int // contenders before that of lockqueue.HeaderContender; 0 if the node does not tell

	treeSize string // see headerTreeSize
}

// returned returns a key for the caller. The last one is the string in Next, which bookmarks.find knows by its address.
func (p *page[Key]) returned(key string) string {
	if key == p.Next {
		return p.Next
	}
	return key
}

func listCall(prefix, after string, limit int) *call {
	query := url.Values{}
	for name, value := range map[string]string{"prefix": prefix, "after": after} {
		if value != "" {
			query.Set(name, value)
		}
	}
	if limit > 0 {
		query.Set("limit", strconv.Itoa(limit))
	}
	return &call{method: http.MethodGet, path: "/v1/kv", query: query}
}

func listValues(ctx context.Context, c *Client, w *call) (page[Entry], error) {
	w.query.Set("values", "true")
	stored, err := list[struct {
		storedValue
		ETag string
	}](ctx, c, w)

	p := page[Entry]{Prefixes: stored.Prefixes, Next: stored.Next, Index: stored.Index, Ahead: stored.Ahead, treeSize: stored.treeSize}
	for _, k := range stored.Keys {
		k.Version = versionOf(k.ETag)
		if k.Version == 0 {
			return page[Entry]{}, noVersion(k.Key)
		}
		p.Keys = append(p.Keys, Entry{p.returned(k.Key), k.value()})
	}
	return p, err
}

func list[Key any](ctx context.Context, c *Client, w *call) (p page[Key], err error) {
	a, err := c.retry(ctx, w)
	if err != nil {
		return p, err
	}

	err = json.Unmarshal(a.body, &p)
	if err != nil || p.Keys == nil {
		return page[Key]{}, &Error{Status: a.status, Message: "the reply is not a valid list of keys", cause: err}
	}
	p.Next = strings.Clone(p.Next) // package json shares equal strings between replies, and each list needs its own: see returned
	p.treeSize = a.header.Get(headerTreeSize)
	return p, nil
}
