// This file uses commands, pipelines, transactions and scripts as in the examples of the package. The library may send a command
// again, and a failover may lose writes. So a reply is wrong only if neither explains it.

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

const keep = 5 * time.Minute

// feature does a piece of work with an id that is used only once.
type feature struct {
	name string
	use  func(s *store, ctx context.Context, id string) error
}

var features = []feature{
	{"set and get", (*store).setAndGet},
	{"pipeline", (*store).pipeline},
	{"transaction", (*store).transaction},
	{"watch", (*store).watch},
	{"script", (*store).script},
	{"scan", (*store).scan},
	{"connection", (*store).connection},
	{"deadline", (*store).deadline},
	{"short subscription", (*store).subscribeOnce},
	{"publish", (*store).publish},
	{"list", (*store).pushJob},
	{"stream", (*store).addEntry},
}

// wrong is a reply that no fault excuses.
type wrong string

func (w wrong) Error() string { return string(w) }

func expect(cmd redis.Cmder, got, wanted any) error {
	if cmd.Err() != nil {
		return cmd.Err()
	}
	if got != wanted {
		return wrong(fmt.Sprintf("%.200s, but expected %.60v", cmd.String(), wanted))
	}
	return nil
}

// expectStored checks the read of a key whose write was confirmed.
func (s *store) expectStored(get *redis.StringCmd, wanted string) error {
	switch {
	case !errors.Is(get.Err(), redis.Nil):
		return expect(get, get.Val(), wanted)
	case s.durable:
		return wrong(fmt.Sprint(get.Args(), " found nothing after a confirmed write"))
	}
	return nil
}

func (s *store) setAndGet(ctx context.Context, id string) error {
	key, value := s.key(id, "value"), id
	if strings.HasSuffix(id, "0") {
		value = strings.Repeat(id, 2000)
	}
	set := s.Set(ctx, key, value, keep)
	err := expect(set, set.Val(), "OK")
	if err != nil {
		return err
	}
	return s.expectStored(s.Get(ctx, key), value)
}

// pipeline writes and reads keys of several servers.
func (s *store) pipeline(ctx context.Context, id string) error {
	keys := []string{s.key(id+"a", ""), s.key(id+"b", ""), s.key(id+"c", "")}
	var sets []*redis.StatusCmd
	var gets []*redis.StringCmd
	pipe := s.Pipeline()
	for _, key := range keys {
		sets = append(sets, pipe.Set(ctx, key, key, keep))
		gets = append(gets, pipe.Get(ctx, key))
	}
	_, err := pipe.Exec(ctx)
	if err != nil {
		return err
	}
	for i, key := range keys {
		err = errors.Join(err, expect(sets[i], sets[i].Val(), "OK"), expect(gets[i], gets[i].Val(), key))
	}
	return err
}

// transaction takes from one account what it gives to another.
func (s *store) transaction(ctx context.Context, id string) error {
	group := "accounts" + id[len(id)-1:]
	pipe := s.TxPipeline()
	from := pipe.DecrBy(ctx, s.key(group, "from"), 5)
	to := pipe.IncrBy(ctx, s.key(group, "to"), 5)
	owner := pipe.Set(ctx, s.key(group, "owner"), id, 0)
	read := pipe.Get(ctx, s.key(group, "owner"))
	_, err := pipe.Exec(ctx)
	if err != nil {
		return err
	}
	return errors.Join(expect(to, to.Val(), -from.Val()), expect(owner, owner.Val(), "OK"), expect(read, read.Val(), id))
}

// watch increments a key with GET and SET, and counts its commits in another key.
func (s *store) watch(ctx context.Context, _ string) error {
	key := s.key("counter", "value")
	increment := func(tx *redis.Tx) error {
		n, err := tx.Get(ctx, key).Int64()
		if err != nil && !errors.Is(err, redis.Nil) {
			return err
		}
		pipe := tx.TxPipeline()
		pipe.Set(ctx, key, n+1, 0)
		commits := pipe.Incr(ctx, s.key("counter", "commits"))
		_, err = pipe.Exec(ctx)
		if err != nil {
			return err
		}
		return expect(commits, commits.Val(), n+1)
	}
	for {
		err := s.Watch(ctx, increment, key)
		if !errors.Is(err, redis.TxFailedErr) {
			return err
		}
	}
}

var setAndGet = redis.NewScript(`redis.call("SET", KEYS[1], ARGV[1], "EX", 300) return redis.call("GET", KEYS[1])`)

func (s *store) script(ctx context.Context, id string) error {
	run := setAndGet.Run(ctx, s, []string{s.key(id, "script")}, id)
	return expect(run, run.Val(), id)
}

// scan writes a hash, and reads it with an iterator.
func (s *store) scan(ctx context.Context, id string) error {
	key := s.key(id, "hash")
	err := s.HSet(ctx, key, id+"a", id, id+"b", id).Err()
	if err != nil {
		return err
	}
	words := s.HScan(ctx, key, 0, "", 1).Iterator()
	for words.Next(ctx) {
		if !strings.HasPrefix(words.Val(), id) {
			return wrong(fmt.Sprintf("the hash %s has %.60q", key, words.Val()))
		}
	}
	return errors.Join(words.Err(), s.Del(ctx, key).Err())
}

// connection checks that a connection to each server has the options of the client.
func (s *store) connection(ctx context.Context, _ string) error {
	inspect := func(ctx context.Context, server *redis.Client) error {
		info := server.ClientInfo(ctx)
		if info.Err() != nil {
			return info.Err()
		}
		return errors.Join(expect(info, info.Val().DB, s.db), expect(info, info.Val().Name, s.name))
	}
	switch client := s.UniversalClient.(type) {
	case *redis.ClusterClient:
		return client.ForEachMaster(ctx, inspect)
	case *redis.Ring:
		return client.ForEachShard(ctx, inspect)
	case *redis.Client:
		conn := client.Conn()
		defer conn.Close()
		return errors.Join(inspect(ctx, client), conn.Ping(ctx).Err())
	}
	return nil
}

// deadline is a request whose caller gives up early. It may fail, but must not harm other requests.
func (s *store) deadline(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	get := s.Get(ctx, s.key(id, "missing"))
	if get.Err() == nil {
		return wrong(fmt.Sprintf("%.200s, but nobody has written this key", get))
	}
	return nil
}
