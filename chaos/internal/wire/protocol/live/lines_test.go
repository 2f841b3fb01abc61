//go:build live

package live

import (
	"testing"

	"github.com/bradfitz/gomemcache/memcache"
)

func TestMemcached(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.serve("server listening", "memcached", "-l", "127.0.0.1", "-p", h.port, "-vv")
	r := newRelay(t, "memcached", h.address)
	cache := memcache.New(r.address)
	cache.Timeout = patience

	mustFail(cache.Get("order:123456701"))
	check(cache.Set(&memcache.Item{Key: "note", Value: []byte("END\r\n" + password + " 123456702\r\n\x00")}))
	check(cache.Set(&memcache.Item{Key: "paid", Value: []byte("0")}))
	must(cache.GetMulti([]string{"note", "paid"}))
	paid := must(cache.Increment("paid", 1))
	mustFail(cache.Increment("missing", 1))

	r.expect("gets ID | id=1", "empty reply to gets ID | reply empty id=1", "set * | durable id=2", "reply to set * | reply durable id=2",
		"reply to gets * | reply id=2", "reply to incr * | reply durable stored(incr * 0)", "empty reply to incr * | reply empty durable")
	r.expectStored("incr *", int(paid))
}
