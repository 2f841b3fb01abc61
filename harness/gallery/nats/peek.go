package main

import (
	"context"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// peek reads a key from the copy of this server. Any replica may answer a get, but a consumer reads the copy of the server that leads it.
// An ephemeral consumer is on one random replica (createGroupForConsumer in the server), so peek creates them until one is here.
func (s *store) peek(ctx context.Context, key string) ([]byte, error) {
	for {
		consumer, err := s.js.CreateConsumer(ctx, streamName, jetstream.ConsumerConfig{
			FilterSubject: "$KV." + bucketName + "." + key, DeliverPolicy: jetstream.DeliverLastPerSubjectPolicy,
			AckPolicy: jetstream.AckNonePolicy, Replicas: 1, MemoryStorage: true, InactiveThreshold: time.Second,
		})
		if err != nil {
			return nil, err
		}
		info := consumer.CachedInfo()
		if info.Cluster == nil || info.Cluster.Leader != s.data.ConnectedServerName() {
			continue
		}
		if info.NumPending == 0 {
			return nil, nil
		}
		message, err := consumer.Next(jetstream.FetchContext(ctx))
		if err != nil {
			return nil, err
		}
		return message.Data(), nil // a delete has no data
	}
}
