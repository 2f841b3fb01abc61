package client

import (
	"cmp"
	"context"
	"encoding/json"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Entry is a key of a listing.
type Entry struct {
	Key    string
	Value  Value // with ListOptions.KeysOnly, it has all fields except Data
	Size   int   // of the value, in bytes
	IsLock bool  // as in Value
	// IsPrefix means that Key ends with ListOptions.Delimiter, and stands for all keys that begin with it. Value and Size are then empty.
	IsPrefix bool
	// Cursor, in WatchOptions.Cursor, begins a watch with the first change after the state of the listing. All entries have the same one.
	Cursor string
}

// List yields the keys that begin with prefix, in sorted order and with their values. All of them show one state, which has every write that
// was acknowledged before the loop began. List fetches a page at a time, so a listing can have any size, and the loop may write and
// delete keys.
//
// The only error comes last. Its code is "list_changed" if keys that the loop has not reached have changed, and no node has their former
// state any more: it takes megabytes of changes, a restart of all nodes, or a loop that spends more than four minutes on one page. To go on
// in the current state, begin a new listing with ListOptions.After. The loop may end early, and may take any time in total.
func (c *Client) List(ctx context.Context, prefix string) iter.Seq2[Entry, error] {
	return c.ListWith(ctx, ListOptions{Prefix: prefix})
}

// ListOptions describe a listing. The zero value lists all keys with their values.
type ListOptions struct {
	Prefix string
	After  string // list only the keys that sort after this one
	// Delimiter limits the listing to one level of a tree. With the prefix "app/" and the delimiter "/", the key "app/name" is an entry, and
	// the keys "app/db/host" and "app/db/port" are the one entry "app/db/".
	Delimiter string
	KeysOnly  bool // fetch no values
	// PageSize is the number of entries in a request, at most 1000, which is the default. A page also ends before its values exceed 1 MiB.
	PageSize int
	// PageTimeout, if not zero, limits the time for each page. Unlike a deadline of the context, it fits a listing of any size.
	PageTimeout time.Duration
}

const pageSizeMax = 1000

// listChanged is the code with which a node refuses a page that may differ from the state of the first one.
const listChanged = "list_changed"

// headerListing lets a node continue a listing whose old versions it lacks. Each later request repeats this header of the page before it.
const headerListing = "Raft-Listing"

// ListWith is List with options.
func (c *Client) ListWith(ctx context.Context, o ListOptions) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		w := listCall(o)
		w.header.Set(headerListing, "new")
		var p page
		for {
			var err error
			p, err = c.readPageAfter(ctx, w, p.answer)
			if err != nil {
				yield(Entry{}, err)
				return
			}
			for _, e := range p.entries {
				if !yield(e, nil) {
					return
				}
			}
			if p.next == "" {
				return
			}

			// The index determines a later page, so its node needs no leader.
			w.query.Set("after", p.next)
			w.query.Set("at", strconv.FormatUint(uint64(p.index), 10))
			w.query.Set("consistency", "stale")
			w.header.Set(headerListing, p.answer.header.Get(headerListing))
		}
	}
}

// pageTriesMax is how often a listing asks for a page until a node has its state. A load balancer may choose the same node several times.
const pageTriesMax = 32

// readPageAfter reads a page. It prefers the node that has sent the previous one, which keeps the versions ahead of this reader for longest.
// `previous` is nil for a first page.
func (c *Client) readPageAfter(ctx context.Context, w *call, previous *answer) (page, error) {
	if previous == nil {
		return c.readPage(ctx, w)
	}

	nodes := uint32(len(c.nodes))
	for try := uint32(0); ; try++ {
		w.firstNode = new((previous.node + try) % nodes)
		isDown := try > nodes && recent(&c.silent[*w.firstNode]) // a short failure of the preferred node gets a second try
		if isDown {
			w.firstNode = nil
		}

		p, err := c.readPage(ctx, w)
		if !hasCode(err, listChanged) || try+1 == pageTriesMax {
			return p, err
		}
	}
}

// listCall returns the request for the first page.
func listCall(o ListOptions) *call {
	query := url.Values{"limit": {strconv.Itoa(cmp.Or(o.PageSize, pageSizeMax))}}
	for name, value := range map[string]string{"prefix": o.Prefix, "after": o.After, "delimiter": o.Delimiter} {
		if value != "" {
			query.Set(name, value)
		}
	}
	if !o.KeysOnly {
		query.Set("values", "true")
	}
	return &call{method: http.MethodGet, path: "/v1/kv", query: query, header: http.Header{}, within: o.PageTimeout}
}

// page is the reply to a list.
type page struct {
	entries []Entry
	next    string // empty on the last page
	index   Version
	ahead   int // contenders before that of lockqueue.HeaderContender; 0 if a proxy has removed that header
	answer  *answer
}

func (c *Client) readPage(ctx context.Context, w *call) (page, error) {
	a, err := c.retry(ctx, w)
	if err != nil {
		return page{}, err
	}

	var reply struct {
		Keys []struct {
			storedValue
			ETag string
			Size int
		}
		Prefixes []string
		Next     string
		Index    Version
		Cursor   string
		Ahead    int
	}
	err = json.Unmarshal(a.body, &reply)
	if err != nil || reply.Keys == nil {
		return page{}, &Error{Status: a.status, Message: "the response is not a valid key listing", cause: err}
	}

	entries := make([]Entry, 0, len(reply.Keys)+len(reply.Prefixes))
	for _, k := range reply.Keys {
		k.Version = versionOf(k.ETag)
		if k.Version == 0 {
			return page{}, noVersion(k.Key)
		}
		v := k.value()
		entries = append(entries, Entry{Key: k.Key, Value: v, Size: k.Size, IsLock: v.IsLock, Cursor: reply.Cursor})
	}
	for _, prefix := range reply.Prefixes {
		entries = append(entries, Entry{Key: prefix, IsPrefix: true, Cursor: reply.Cursor})
	}
	slices.SortFunc(entries, func(a, b Entry) int { return strings.Compare(a.Key, b.Key) })
	return page{entries: entries, next: reply.Next, index: reply.Index, ahead: reply.Ahead, answer: a}, nil
}
