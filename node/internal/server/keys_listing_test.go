package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"raftlab/internal/testenv"
	"raftlab/node/internal/kv"
	"raftlab/raft"
)

type listReply struct {
	Keys  []listedKey
	Next  string
	Index raft.Index
}

type listedKey struct {
	Key, ETag   string
	Size        int
	ContentType string `json:"content_type"`
	TTL         int64  `json:"ttl_ms"`
	ExpiresIn   int64  `json:"expires_in_ms"`
	jsonValue
}

// beginListing reads a first page, and returns a function that asks for the second one, with a prefix of the caller's choice.
func beginListing(t *testing.T, m *member, query string) (second func(prefix string) reply) {
	t.Helper()
	r := do(t, m, "GET", "/v1/kv?prefix=p/&limit=1"+query, "", headerListing, newListing).want(t, 200)
	var first listReply
	decode(t, r, &first)
	return func(prefix string) reply {
		path := fmt.Sprint("/v1/kv?prefix=", prefix, "&limit=1&at=", first.Index, "&after=", first.Next, query)
		return do(t, m, "GET", path, "", headerListing, r.h.Get(headerListing))
	}
}

func TestAListingThatItsNodeHasDroppedGoesOnUnlessKeysAheadHaveChanged(t *testing.T) {
	m := startOne(t, nil)
	for steps, goesOn := range map[string]bool{
		`{"delete":"p/a/1"},{"put":"p/a/2","value":"new"},{"put":"q","value":"new"}`: true,
		`{"delete":"p/c"}`:                             false,
		`{"put":"p/c","value":"new"}`:                  false,
		`{"delete":"p/b"},{"put":"p/d","value":"new"}`: false,
	} {
		for _, query := range []string{"", "&delimiter=/"} {
			do(t, m, "DELETE", "/v1/kv?all=true", "").want(t, 200)
			putKeys(t, m, "p/a/1", "p/b", "p/c")
			second := beginListing(t, m, query)
			txn(t, m, `{"then":[`+steps+`]}`).want(t, 200)
			second("p/").wantIn(t, `{"keys":[{"key":"p/b",`)

			m.server.keys.listings.closeIdle(time.Now().Add(listingIdleMax))
			if goesOn {
				second("p/").wantIn(t, `{"keys":[{"key":"p/b",`)
			} else {
				second("p/").wantError(t, 409, "list_changed")
			}
		}
	}
}

func TestAbandonedListingsDisturbNoOtherOne(t *testing.T) {
	testenv.Long(t)
	m := startOne(t, nil)
	putKeys(t, m, "p/a", "p/b", "p/c", "q/a", "q/b")
	second := beginListing(t, m, "")
	do(t, m, "PUT", "/v1/kv/p/c", "new").want(t, 200) // from here on, the listing depends on what its node keeps
	for range 2 * listingsMax {
		do(t, m, "GET", "/v1/kv?prefix=q/&limit=1", "", headerListing, newListing).want(t, 200)
	}
	second("p/").wantIn(t, `"key":"p/b"`)
	for range 2 * listingsMax {
		beginListing(t, m, "")
	}

	if kept := len(m.server.keys.listings.waiting); kept != listingsMax {
		t.Errorf("the node keeps %d listings, want %d", kept, listingsMax)
	}
	second("p/").wantIn(t, `"key":"p/b"`)
}

func TestTheCursorOfAListingFitsOnlyItsPrefixAndItsCluster(t *testing.T) {
	m := startOne(t, nil)
	at := putKeys(t, m, "p/a", "p/b")
	second := beginListing(t, m, "")
	do(t, m, "DELETE", "/v1/kv/p/b", "").want(t, 200)

	second("q/").wantError(t, 409, "list_changed")
	do(t, m, "GET", "/v1/kv?at="+at, "", headerListing, "1-1-1").wantError(t, 409, "list_changed")
	do(t, m, "GET", "/v1/kv?at="+at, "", headerListing, newListing).wantError(t, 400, "bad_parameter")
	do(t, m, "GET", "/v1/kv", "", headerListing, "yes").wantError(t, 400, "bad_parameter")
}

func TestWithItsSizeAnUnchangedTreeOutlastsTheHistory(t *testing.T) {
	m := startOne(t, func(c *Config) { c.LargeValuesMax = 1 })
	for steps, status := range map[string]int{`{"delete":"q"}`: 200, `{"delete":"p/b"}`: 409, `{"delete":"p/b"},{"put":"p/c","value":"v"}`: 409} {
		do(t, m, "DELETE", "/v1/kv?all=true", "").want(t, 200)
		at := putKeys(t, m, "p/a", "p/b")
		size := do(t, m, "GET", "/v1/kv?prefix=p/&limit=1", "").h.Get(headerTreeSize)
		txn(t, m, `{"then":[`+steps+`]}`).want(t, 200)
		for range 2 {
			do(t, m, "PUT", "/q", strings.Repeat("x", kv.ValueBytesMax)).want(t, 200)
		}

		do(t, m, "GET", "/v1/kv?prefix=p/&after=p/a&at="+at, "", headerTreeSize, size).want(t, status)
	}
}
