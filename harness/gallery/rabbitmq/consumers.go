// Delivery at least once, as in "Consumer Acknowledgements and Publisher Confirms", and in "Quorum Queues" with its dead lettering and priorities.

package main

import (
	"cmp"
	"context"
	"errors"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"strconv"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"raftlab/gallery/client"
)

// consumer is a subscription. It ends when its client has not read for a while, so that other clients get its messages.
type consumer struct {
	deliveries <-chan amqp.Delivery
	idle       *time.Timer
}

const idleTime = 3 * time.Second

// route returns the exchange and the routing key by which messages reach a queue. With the key "NAME.delay", they expire in another queue first.
func route(queue string) (exchange, key string) {
	switch crc32.ChecksumIEEE([]byte(queue)) % 4 {
	case 0:
		return "", queue + ".delay"
	case 1:
		return "events", "orders." + queue
	}
	return "", queue
}

func (s *session) declare(queue string) error {
	arguments := amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": 1000000} // by default, a queue drops a message after 20 deliveries
	_, err := s.channel.QueueDeclare(queue, true, false, false, false, arguments)
	if err != nil {
		return err
	}
	exchange, key := route(queue)
	switch {
	case exchange != "":
		err = s.channel.ExchangeDeclare(exchange, "topic", true, false, false, false, nil)
		if err == nil {
			err = s.channel.QueueBind(queue, "*."+queue, exchange, false, nil)
		}
	case key != queue:
		_, err = s.channel.QueueDeclare(key, true, false, false, false, amqp.Table{
			"x-queue-type":              "quorum",
			"x-message-ttl":             100,
			"x-overflow":                "reject-publish",
			"x-dead-letter-strategy":    "at-least-once",
			"x-dead-letter-exchange":    "",
			"x-dead-letter-routing-key": queue,
		})
	}
	return err
}

func (s *session) doAcknowledged(ctx context.Context, op client.Operation) client.Answer {
	if !s.declared[op.Key] {
		err := s.declare(op.Key)
		if err != nil {
			return client.Failed(err)
		}
		s.declared[op.Key] = true
	}
	if op.Function == "enqueue" {
		exchange, key := route(op.Key)
		return s.publish(ctx, exchange, key, amqp.Publishing{DeliveryMode: amqp.Persistent, Priority: uint8(rand.IntN(7)), Body: []byte(op.Value)})
	}
	for {
		message, found, err := s.receive(op)
		err = cmp.Or(err, ctx.Err())
		switch {
		case err != nil:
			return client.Failed(err) // without an acknowledgement, the message comes again
		case !found:
			return client.Value(nil)
		case !message.Redelivered && rand.IntN(10) == 0:
			message.Reject(true)
		default:
			message.Ack(false) // after an error, the message comes again, which the model allows
			return client.Value(string(message.Body))
		}
	}
}

// receive lets two of three clients subscribe. Only basic.get can tell that a queue is empty.
func (s *session) receive(op client.Operation) (amqp.Delivery, bool, error) {
	if op.Client%3 == 0 {
		return s.channel.Get(op.Key, false)
	}
	c, err := s.subscribe(op.Key)
	if err != nil {
		return amqp.Delivery{}, false, err
	}
	defer c.idle.Reset(idleTime)
	select {
	case message, subscribed := <-c.deliveries:
		if !subscribed {
			delete(s.consumers, op.Key)
			return message, false, errors.New("the subscription has ended")
		}
		return message, true, nil
	case <-time.After(20 * time.Millisecond):
		return s.channel.Get(op.Key, false)
	}
}

// subscribe returns a consumer whose timer is stopped.
func (s *session) subscribe(queue string) (*consumer, error) {
	c := s.consumers[queue]
	if c != nil && c.idle.Stop() {
		return c, nil
	}
	prefetch, _ := strconv.Atoi(os.Getenv("PREFETCH"))
	// Each consumer has its own channel, whose end returns the messages that it has not acknowledged.
	channel, err := s.conn.Channel()
	if err != nil {
		return nil, err
	}
	var deliveries <-chan amqp.Delivery
	err = channel.Qos(cmp.Or(prefetch, 5), 0, false)
	if err == nil {
		deliveries, err = channel.Consume(queue, "", false, false, false, false, nil)
	}
	if err != nil {
		return nil, errors.Join(err, channel.Close())
	}
	c = &consumer{deliveries, time.AfterFunc(idleTime, func() { channel.Close() })}
	c.idle.Stop()
	s.consumers[queue] = c
	return c, nil
}
