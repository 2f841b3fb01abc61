//go:build live

package live

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

func TestRedis(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.serve("Ready to accept connections", "redis-server", "--bind", "127.0.0.1", "--port", h.port, "--requirepass", password, "--save", "")

	ctx := t.Context()
	direct := redis.NewClient(&redis.Options{Addr: h.address, Password: password})
	defer direct.Close()

	for _, version := range []int{2, 3} {
		t.Run("RESP"+strconv.Itoa(version), func(t *testing.T) {
			check(direct.FlushAll(ctx).Err())
			r := newRelay(t, "redis-resp"+strconv.Itoa(version), h.address)
			db := redis.NewClient(&redis.Options{Addr: r.address, Password: password, Protocol: version, ReadTimeout: patience})
			defer db.Close()

			db.Get(ctx, "order:123456701")
			check(db.Set(ctx, "session:9f86d081884c", password, 0).Err())
			check(db.Incr(ctx, "paid").Err())
			r.expect("login | setup", "GET order:ID | id=1", "empty reply to GET order:ID | reply empty id=1", "SET session:* | durable",
				"INCR paid | durable doubt(INCR paid 0)", "reply to INCR paid | reply durable stored(INCR paid 0)")

			must(db.TxPipelined(ctx, func(p redis.Pipeliner) error {
				p.Incr(ctx, "paid")
				p.LPush(ctx, "jobs", `{"order":123456702}`)
				return nil
			}))
			r.expect("…; INCR paid; LPUSH jobs; EXEC | durable id=2 tx=1 doubt(INCR paid 2)",
				"reply to …; INCR paid; LPUSH jobs; EXEC | reply durable id=2 tx=1 stored(INCR paid 2)")

			mustFail(db.TxPipelined(ctx, func(p redis.Pipeliner) error {
				p.Incr(ctx, "jobs")
				return p.Incr(ctx, "paid").Err()
			}))
			r.expect("reply to …; INCR jobs; INCR paid; EXEC | reply durable tx=2 stored(INCR paid 0)")

			mustFail(0, db.Watch(ctx, func(tx *redis.Tx) error {
				direct.Set(ctx, "version", 1, 0)
				_, err := tx.TxPipelined(ctx, func(p redis.Pipeliner) error { return p.Incr(ctx, "paid").Err() })
				return err
			}, "version"))
			r.expect("empty reply to MULTI; INCR paid; EXEC | reply empty …")

			check(db.BRPop(ctx, time.Minute, "urgent", "jobs").Err())
			db.Do(ctx, "BRPOP", "jobs", "urgent", "0.01")
			r.expect("BRPOP jobs | durable waits(BRPOP jobs)", "reply to BRPOP jobs | reply durable id=2",
				"empty reply to BRPOP jobs | reply empty")

			must(db.Pipelined(ctx, func(p redis.Pipeliner) error {
				p.Exists(ctx, "a")
				p.HGetAll(ctx, "b")
				p.XGroupCreateMkStream(ctx, "events", "workers", "0")
				p.XAdd(ctx, &redis.XAddArgs{Stream: "events", Values: []string{"order", "123456703"}})
				return nil
			}))
			check(db.XReadGroup(ctx, &redis.XReadGroupArgs{Group: "workers", Consumer: "a", Streams: []string{"events", ">"}}).Err())
			check(db.Eval(ctx, "return 1", []string{"lock:7", "a"}, password).Err())
			r.expect("EXISTS a; …; XGROUP; XADD events | durable id=3", "XREADGROUP events | durable waits(XREADGROUP events)",
				"reply to XREADGROUP events | reply durable id=3", "EVAL lock:* | durable")

			subscription := db.Subscribe(ctx, "news", "alerts")
			defer subscription.Close()
			r.expect("reply to SUBSCRIBE alerts | reply waits(SUBSCRIBE alerts)")
			check(direct.Publish(ctx, "news", "123456704").Err())
			r.expect("message news | durable id=4 waits(SUBSCRIBE alerts)")
			check(subscription.Unsubscribe(ctx))
			r.expect("reply to UNSUBSCRIBE | reply")

			r.expectStored("INCR paid", must(direct.Get(ctx, "paid").Int()))
		})
	}

	t.Run("refuse", func(t *testing.T) { refuseRedis(newRefuser(t, h.address), direct) })

	t.Run("large", func(t *testing.T) {
		r := newRelay(t, "redis-large", h.address)
		db := redis.NewClient(&redis.Options{Addr: r.address, Password: password, ReadTimeout: patience})
		defer db.Close()

		check(db.Set(ctx, "page", strings.Repeat("*1\r\n", 50_000)+" 123456705", 0).Err())
		check(db.Get(ctx, "page").Err())
		r.expect("SET page | durable id=5", "reply to GET page | reply id=5")
	})
}
