package server

import (
	"fmt"
	"testing"
	"time"

	"raftlab/internal/testenv"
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

// beginListing reads a first page, and returns a function that asks for the second one.
func beginListing(t *testing.T, m *member, query string) (second func() reply) {
	t.Helper()
	r := do(t, m, "GET", "/v1/kv?prefix=p/&limit=1"+query, "", headerListing, newListing).want(t, 200)
	var first listReply
	decode(t, r, &first)
	return func() reply {
		path := fmt.Sprint("/v1/kv?prefix=p/&limit=1&at=", first.Index, "&after=", first.Next, query)
		return do(t, m, "GET", path, "", headerListing, r.h.Get(headerListing))
	}
}

func TestANodeWithoutOldVersionsContinuesAListingUnlessKeysAheadHaveChanged(t *testing.T) {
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
			second().wantIn(t, `{"keys":[{"key":"p/b",`)

			forgetVersions(m)
			if goesOn {
				second().wantIn(t, `{"keys":[{"key":"p/b",`)
			} else {
				second().wantError(t, 409, "list_changed")
			}
		}
	}
}

// forgetVersions has the effect of a restart from a snapshot.
func forgetVersions(m *member) { m.server.hub.Jumped(m.store.Applied()) }

func TestAListOrACountAtAnIndexShowsThatState(t *testing.T) {
	m := startOne(t, nil)
	at := putKeys(t, m, "p/a", "p/b", "p/c")
	before := do(t, m, "GET", "/v1/kv?prefix=p/&values", "").want(t, 200)
	txn(t, m, `{"then":[{"put":"p/a","value":"new"},{"delete":"p/b"},{"put":"p/d","value":"new"},{"put":"p/e","value":"new"}]}`).want(t, 200)

	do(t, m, "GET", "/v1/kv?prefix=p/&values&at="+at, "").wantIn(t, before.body)
	do(t, m, "GET", "/v1/kv?prefix=p/&count&at="+at, "").wantIn(t, `{"count":3,"index":`+at)
	do(t, m, "GET", "/v1/kv?prefix=p/&timeout=1ms&consistency=stale&at=99", "").wantError(t, 503, "behind")

	forgetVersions(m)
	do(t, m, "GET", "/v1/kv?prefix=p/&at="+at, "").wantError(t, 409, "list_changed")
	do(t, m, "GET", "/v1/kv?prefix=p/&count&at="+at, "").wantError(t, 409, "list_changed")
}

func TestTheCursorOfAListingFitsOnlyItsCluster(t *testing.T) {
	m := startOne(t, nil)
	at := putKeys(t, m, "p/a", "p/b")

	do(t, m, "GET", "/v1/kv?at="+at, "", headerListing, "1-1-1").wantError(t, 409, "list_changed")
	do(t, m, "GET", "/v1/kv?at="+at, "", headerListing, newListing).wantError(t, 400, "bad_parameter")
	do(t, m, "GET", "/v1/kv", "", headerListing, "yes").wantError(t, 400, "bad_parameter")
}

func TestWithItsSizeAnUnchangedTreeOutlastsItsVersions(t *testing.T) {
	m := startOne(t, nil)
	for steps, status := range map[string]int{`{"delete":"q"}`: 200, `{"delete":"p/b"}`: 409, `{"delete":"p/b"},{"put":"p/c","value":"v"}`: 409} {
		do(t, m, "DELETE", "/v1/kv?all=true", "").want(t, 200)
		at := putKeys(t, m, "p/a", "p/b")
		size := do(t, m, "GET", "/v1/kv?prefix=p/&limit=1", "").h.Get(headerTreeSize)
		txn(t, m, `{"then":[`+steps+`]}`).want(t, 200)
		forgetVersions(m)

		do(t, m, "GET", "/v1/kv?prefix=p/&after=p/a&at="+at, "", headerTreeSize, size).want(t, status)
	}
}

func TestADeletedValueCannotBeListedAfterFiveQuietMinutes(t *testing.T) {
	testenv.Long(t)
	inVirtualTime(t, func(t *testing.T) {
		m := startOne(t, nil)
		old := "/v1/kv?values&at=" + do(t, m, "PUT", "/password", "secret").want(t, 200).h.Get("Raft-Index")
		do(t, m, "DELETE", "/password", "").want(t, 200)

		time.Sleep(time.Minute)
		do(t, m, "GET", old, "").wantIn(t, "secret")
		time.Sleep(4 * time.Minute)
		do(t, m, "GET", old, "").wantError(t, 409, "list_changed")
	})
}
