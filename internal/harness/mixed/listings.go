package mixed

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"raftlab/linearizability"
	raftd "raftlab/node/client"
)

// The lister overwrites the keys that it has yet to reach, and pauses while others write. Its node must keep the old values: they are two
// large values in all, and even the smallest node has 3 MiB for them. It uses plain HTTP, because a Go client would try the other nodes.

const (
	treePrefix = "tree/"
	treeKeys   = 6
	pagesFirst = 2  // a listing takes precedence over abandoned ones only from its second page on
	pauseTurns = 20 // in each, the lister abandons another listing

	// precedenceLasts is how long a node keeps taking a listing for active after its last page; see "Listings" in node/API.md.
	precedenceLasts = time.Minute
)

// list fills the tree, or lists it if that is done.
func (p *programs) list(ctx context.Context, op linearizability.Operation) error {
	old := p.tree
	p.tree = ""
	value := fmt.Sprint("tree", op.ID)
	version, err := p.writeTree(ctx, 0, pagesFirst, "first")
	if err == nil && old == "" {
		_, err = p.writeTree(ctx, pagesFirst, treeKeys, value)
	} else if err == nil {
		l := listing{httpCaller: p.newHTTPCaller(op.Node), position: fmt.Sprint("min_index=", version), id: "new"}
		defer l.close()
		l.hasRival = time.Since(p.listingBroke) < precedenceLasts
		err = l.readWhileChanging(ctx, old, value)
		if err != nil && err != errValuesLost {
			p.listingBroke = time.Now()
		}
	}

	if err == nil {
		p.tree = value
	}
	if err == errValuesLost {
		return nil
	}
	return err
}

func (p *programs) sizeInTree(key int) int {
	if key < pagesFirst {
		return 0
	}
	return 2 * int(p.deployment.ValueSize) / (treeKeys - pagesFirst)
}

// writeTree writes a range of keys, and returns the version of the last one.
func (p *programs) writeTree(ctx context.Context, from, to int, value string) (version raftd.Version, err error) {
	if from >= pagesFirst {
		err = p.awaitRoom(ctx, (to-from)*p.sizeInTree(from))
	}
	for key := from; key < to && err == nil; key++ {
		data := pad(value, p.sizeInTree(key))
		version, err = p.second.Put(ctx, fmt.Sprint(treePrefix, key), raftd.Value{Data: data, ContentType: "text/plain"})
		err = cmp.Or(err, pause(ctx, 0))
	}
	return version, err
}

// listing reads the tree at one node, a key at a time.
type listing struct {
	*httpCaller
	position  string // the parameters of the next page
	id        string // the header Raft-Listing
	snapshots int    // that the node had installed before the first page; negative if it didn't tell
	hasRival  bool   // an earlier listing has broken off, and the node may still keep its old values
}

const installedSnapshots = "raft_snapshots_installed_total"

func (l *listing) readWhileChanging(ctx context.Context, old, value string) error {
	var err error
	if l.snapshots, err = l.metric(ctx, l.address, installedSnapshots); err != nil {
		l.snapshots = -1
	}
	if err := l.readPages(ctx, 0, pagesFirst, "first"); err != nil {
		return err
	}

	if _, err := l.writeTree(ctx, pagesFirst, treeKeys, value); err != nil {
		return err
	}

	for range pauseTurns {
		if pause(ctx, Turn-17*time.Millisecond) != nil {
			break // the end of the run still gets one page
		}
		if _, err := l.send(ctx, http.MethodGet, "/v1/kv?consistency=stale&limit=1", nil, "Raft-Listing", "new"); err != nil {
			return err
		}
	}
	return l.readPages(ctx, pagesFirst, treeKeys, old)
}

// readPages checks that a range of keys has this value. Its reads are stale, so that no node redirects them.
func (l *listing) readPages(ctx context.Context, from, to int, want string) error {
	for key := from; key < to; key++ {
		r, err := l.send(ctx, http.MethodGet, "/v1/kv?consistency=stale&values&limit=1&prefix="+treePrefix+"&"+l.position, nil, "Raft-Listing", l.id)
		if err != nil {
			return err
		}
		if r.StatusCode == http.StatusConflict {
			return l.explainChange(ctx, r)
		}

		var page struct {
			Keys  []struct{ Key, Value string }
			Next  string
			Index uint64
		}
		name := fmt.Sprint(treePrefix, key)
		if json.Unmarshal(r.body, &page) != nil || len(page.Keys) != 1 || page.Keys[0].Key != name {
			return violation(fmt.Sprintf("a page lacks the key %s: %v", name, r.asError()))
		}
		if got := unpad(page.Keys[0].Value, l.sizeInTree(key)); got != want {
			return violation(fmt.Sprintf("a listing mixes two states: the key %s has %q, and not %q", name, got, want))
		}
		l.position = fmt.Sprintf("after=%s&at=%d", page.Next, page.Index)
		l.id = r.Header.Get("Raft-Listing")
		if err := pause(ctx, 0); err != nil {
			return err
		}
	}
	return nil
}

// errValuesLost ends a listing that got list_changed for a documented cause.
var errValuesLost = errors.New("the node has lost its old values")

// explainChange returns a violation for list_changed, unless the node may have lost its old values. It does so when it restarts, which
// breaks the connection, when it installs a snapshot, and when two active listings need more than its memory for them.
func (l *listing) explainChange(ctx context.Context, r reply) error {
	snapshots, err := l.metric(ctx, l.address, installedSnapshots)
	if err != nil || snapshots != l.snapshots || l.dials.Load() > 1 || l.hasRival {
		return errValuesLost
	}
	return violation(fmt.Sprintf("a listing that needs %d bytes of old values has lost them, although its node has neither restarted nor "+
		"installed a snapshot: %v", 2*l.deployment.ValueSize, r.asError()))
}
