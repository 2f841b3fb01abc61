// This file has subscribers as in the documentation of PubSub, and workers with blocking commands. A fault may lose a message,
// but later messages must arrive.

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

const block = 5 * time.Second

func (s *store) sharded() bool { return strings.HasPrefix(s.name, "cluster") }

func (s *store) listen(ctx context.Context) {
	if s.ring {
		return
	}
	listeners := []func(context.Context){s.readChannel, s.receivePattern, s.popJobs, s.readGroup}
	if s.sharded() {
		listeners = append(listeners, s.readShardChannel)
	}
	s.listeners = len(listeners)
	for _, listener := range listeners {
		go listener(ctx)
	}
}

// deliver hands a message to the request that has sent it. Each message begins with the name of its channel or key.
func (s *store) deliver(source, message string) {
	if !strings.HasPrefix(message, source+" ") {
		record(s.name, wrong(fmt.Sprintf("%s delivered %.60q", source, message)))
	}
	arrived, awaited := s.awaited.LoadAndDelete(message)
	if awaited {
		close(arrived.(chan struct{}))
	}
}

// roundTrip sends a message, and waits until a listener has it.
func (s *store) roundTrip(ctx context.Context, source, id string, send func(message string) error) error {
	if s.ring {
		return nil
	}
	message, arrived := source+" "+id, make(chan struct{})
	s.awaited.Store(message, arrived)
	defer s.awaited.Delete(message)
	err := send(message)
	if err != nil {
		return err
	}
	select {
	case <-arrived:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("no listener got the message for %s", source)
	}
}

func (s *store) publish(ctx context.Context, id string) error {
	send := func(channel string, publish func(context.Context, string, any) *redis.IntCmd) error {
		return s.roundTrip(ctx, channel, id, func(message string) error { return publish(ctx, channel, message).Err() })
	}
	err := errors.Join(send(s.name+":news", s.Publish), send(s.name+":events:"+id, s.Publish))
	if err == nil && s.sharded() {
		return send(s.name+":shard", s.SPublish)
	}
	return err
}

func (s *store) readChannel(ctx context.Context) {
	for message := range s.Subscribe(ctx, s.name+":news", s.name+":quiet").Channel() {
		s.deliver(message.Channel, message.Payload)
	}
}

func (s *store) readShardChannel(ctx context.Context) {
	for message := range s.SSubscribe(ctx, s.name+":shard").Channel() {
		s.deliver(message.Channel, message.Payload)
	}
}

// receivePattern does without a Go channel, so it has to test the connection itself.
func (s *store) receivePattern(ctx context.Context) {
	subscription := s.PSubscribe(ctx, s.name+":events:*")
	for {
		received, err := subscription.ReceiveTimeout(ctx, block)
		var network net.Error
		if errors.As(err, &network) && network.Timeout() {
			err = subscription.Ping(ctx)
		}
		message, is := received.(*redis.Message)
		if is {
			s.deliver(message.Channel, message.Payload)
		}
		backOff(err)
	}
}

// subscribeOnce subscribes for the time of one request. Only some requests do so, because it costs a new connection.
func (s *store) subscribeOnce(ctx context.Context, id string) error {
	if !strings.ContainsAny(id[len(id)-1:], "147") {
		return nil
	}
	subscription := s.Subscribe(ctx, s.key(id, "reply"))
	defer subscription.Close()
	received, err := subscription.ReceiveTimeout(ctx, block)
	if err != nil {
		return err
	}
	confirmation, is := received.(*redis.Subscription)
	if !is || confirmation.Channel != s.key(id, "reply") {
		return wrong(fmt.Sprintf("a new subscription began with %.60v", received))
	}
	return subscription.Unsubscribe(ctx)
}

func (s *store) pushJob(ctx context.Context, id string) error {
	key := s.key("jobs", "")
	return s.roundTrip(ctx, key, id, func(message string) error { return s.RPush(ctx, key, message).Err() })
}

func (s *store) popJobs(ctx context.Context) {
	for {
		job, err := s.BLPop(ctx, block, s.key("jobs", "")).Result()
		if err == nil {
			s.deliver(job[0], job[1])
		}
		backOff(err)
	}
}

func (s *store) addEntry(ctx context.Context, id string) error {
	key := s.key("stream", "")
	return s.roundTrip(ctx, key, id, func(message string) error {
		return s.XAdd(ctx, &redis.XAddArgs{Stream: key, MaxLen: 100, Values: []string{"message", message}}).Err()
	})
}

func (s *store) readGroup(ctx context.Context) {
	key := s.key("stream", "")
	for {
		streams, err := s.XReadGroup(ctx, &redis.XReadGroupArgs{Group: "workers", Consumer: "app", Streams: []string{key, ">"}, Block: block}).Result()
		if redis.HasErrorPrefix(err, "NOGROUP") {
			err = s.XGroupCreateMkStream(ctx, key, "workers", "0").Err()
		}
		for _, stream := range streams {
			for _, entry := range stream.Messages {
				s.deliver(stream.Stream, fmt.Sprint(entry.Values["message"]))
				err = s.XAck(ctx, key, "workers", entry.ID).Err()
			}
		}
		backOff(err)
	}
}

func backOff(err error) {
	if err != nil && !errors.Is(err, redis.Nil) {
		time.Sleep(500 * time.Millisecond)
	}
}
