// Command client executes operations of raftlab on quorum queues of RabbitMQ.
package main

import (
	"context"
	"errors"
	"os"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"raftlab/gallery/client"
)

// session is a connection with one channel in confirm mode.
type session struct {
	conn      *amqp.Connection
	channel   *amqp.Channel
	returned  chan amqp.Return
	declared  map[string]bool // queues that this session has declared
	consumers map[string]*consumer
}

// acknowledge selects the code in consumers.go.
var acknowledge = os.Getenv("ACKNOWLEDGE") != ""

// open closes its connection when the context `life` ends.
func open(life context.Context, endpoint string) client.Handler {
	sessions := client.Connector[*session]{Open: func() (*session, error) {
		s, err := connect(endpoint)
		if err == nil {
			context.AfterFunc(life, func() { s.conn.CloseDeadline(time.Now().Add(time.Second)) })
		}
		return s, err
	}}
	return func(ctx context.Context, op client.Operation) client.Answer {
		if op.Function == "command" {
			return command(ctx, op)
		}
		s, err := sessions.Get(ctx)
		if err != nil {
			return client.Failed(err)
		}
		answers := make(chan client.Answer, 1) // `do` runs in the background, because most functions of the library have no timeout
		go func() { answers <- s.do(ctx, op) }()
		select {
		case answer := <-answers:
			if s.channel.IsClosed() {
				sessions.Drop()
				go s.conn.Close()
			}
			return answer
		case <-ctx.Done():
			sessions.Drop()
			go s.conn.CloseDeadline(time.Now().Add(time.Second))
			return client.Unknown(ctx.Err())
		}
	}
}

// If the server does not answer, connect fails within a few seconds, because the library closes a connection without heartbeats.
func connect(endpoint string) (*session, error) {
	conn, err := amqp.DialConfig("amqp://guest:guest@"+endpoint, amqp.Config{Dial: amqp.DefaultDial(3 * time.Second), Heartbeat: time.Second})
	if err != nil {
		return nil, err
	}
	channel, err := conn.Channel()
	if err == nil {
		err = channel.Confirm(false)
	}
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return &session{conn, channel, channel.NotifyReturn(make(chan amqp.Return, 1)), map[string]bool{}, map[string]*consumer{}}, nil
}

func (s *session) do(ctx context.Context, op client.Operation) client.Answer {
	if acknowledge {
		return s.doAcknowledged(ctx, op)
	}
	if !s.declared[op.Key] {
		if _, err := s.channel.QueueDeclare(op.Key, true, false, false, false, amqp.Table{"x-queue-type": "quorum"}); err != nil {
			return client.Failed(err)
		}
		s.declared[op.Key] = true
	}
	if op.Function == "dequeue" {
		// With automatic acknowledgement, the queue removes the message before it answers. After an error, the message
		// may therefore be gone.
		message, found, err := s.channel.Get(op.Key, true)
		switch {
		case err != nil:
			return client.Unknown(err)
		case !found:
			return client.Value(nil)
		}
		return client.Value(string(message.Body))
	}
	return s.publish(ctx, "", op.Key, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: []byte(op.Value)})
}

func (s *session) publish(ctx context.Context, exchange, key string, message amqp.Publishing) client.Answer {
	confirmation, err := s.channel.PublishWithDeferredConfirmWithContext(ctx, exchange, key, true, false, message)
	if err != nil {
		return client.Unknown(err)
	}
	confirmed, err := confirmation.WaitContext(ctx)
	select {
	case r, connected := <-s.returned: // the library closes this channel when the connection ends
		if connected {
			return client.Failed(errors.New(r.ReplyText)) // no queue has received the message
		}
	default:
	}
	switch {
	case err != nil:
		return client.Unknown(err)
	case !confirmed:
		return client.Unknown(errors.New("the server did not confirm the message"))
	}
	return client.OK()
}

func main() {
	client.ServeAll(func(life context.Context) func(string) client.Handler {
		return func(endpoint string) client.Handler { return open(life, endpoint) }
	})
}
