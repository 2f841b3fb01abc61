// This file creates the clients, as in the documentation of Options, FailoverOptions, ClusterOptions and RingOptions.

package main

import (
	"context"
	"os"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

const password = "example"

// store is a client that lives as long as the application. Its name is also the name of its connections.
type store struct {
	redis.UniversalClient
	name    string
	db      int
	durable bool // one server has all writes, so a read must see them
	ring    bool // keys move between shards, so there are no subscribers and workers

	listeners int      // each may occupy a connection
	awaited   sync.Map // a channel for each message that a listener is to receive
}

func hosts(port string) []string {
	subnet := os.Getenv("SUBNET")
	return []string{subnet + ".11:" + port, subnet + ".12:" + port, subnet + ".13:" + port}
}

func openStores() []*store {
	ping := func(ctx context.Context, conn *redis.Conn) error { return conn.Ping(ctx).Err() }
	return []*store{
		{name: "plain", db: 1, durable: true, UniversalClient: redis.NewClient(&redis.Options{
			ClientName: "plain", Addr: "db:6379", Password: password, DB: 1,
		})},
		{name: "tuned", db: 2, durable: true, UniversalClient: redis.NewClient(&redis.Options{
			ClientName: "tuned", Addr: "db:6379", Password: password, DB: 2, Protocol: 2, OnConnect: ping,
			DialTimeout: time.Second, ReadTimeout: 500 * time.Millisecond, ContextTimeoutEnabled: true,
			PoolSize: 6, PoolFIFO: true, MinIdleConns: 2, MaxIdleConns: 5, MaxActiveConns: 16,
			ConnMaxIdleTime: 10 * time.Second, ConnMaxLifetime: 30 * time.Second,
		})},
		{name: "ring", db: 3, ring: true, UniversalClient: redis.NewRing(&redis.RingOptions{
			ClientName: "ring", Addrs: map[string]string{"a": "db:6379", "b": "cache:6379"}, Password: password, DB: 3,
		})},
		{name: "sentinel", db: 1, UniversalClient: redis.NewFailoverClient(&redis.FailoverOptions{
			ClientName: "sentinel", MasterName: "main", SentinelAddrs: hosts("26379"), DB: 1,
		})},
		{name: "sentinel-replicas", UniversalClient: redis.NewFailoverClusterClient(&redis.FailoverOptions{
			ClientName: "sentinel-replicas", MasterName: "main", SentinelAddrs: hosts("26379"), RouteRandomly: true,
		})},
		{name: "cluster", UniversalClient: redis.NewClusterClient(&redis.ClusterOptions{
			ClientName: "cluster", Addrs: hosts("7000"),
		})},
		{name: "cluster-replicas", UniversalClient: redis.NewClusterClient(&redis.ClusterOptions{
			ClientName: "cluster-replicas", Addrs: hosts("7000"), RouteByLatency: true,
			DialTimeout: time.Second, ReadTimeout: time.Second, ContextTimeoutEnabled: true, MinIdleConns: 1,
		})},
	}
}

// key returns a key of this store. Keys with the same group are on the same server.
func (s *store) key(group, name string) string { return "{" + s.name + ":" + group + "}" + name }
