// The consumers find the nsqd through nsqlookupd, and answer in each way of "Building Client Libraries": FIN, REQ, TOUCH, or too late.

package main

import (
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/nsqio/go-nsq"
)

var subscriptions = []struct{ topic, channel, compression string }{
	{"orders", "billing", ""},
	{"orders", "billing", "snappy"},
	{"orders", "shipping", "deflate"},
	{"mails", "sender", ""},
	{"mails", "monitor#ephemeral", ""},
}

func runWorker() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	var consumers []*nsq.Consumer
	for _, s := range subscriptions {
		c := config()
		c.Snappy = s.compression == "snappy"
		c.Deflate = s.compression == "deflate"
		consumer := newConsumer(s.topic, s.channel, c, func(m *nsq.Message) error { return work(s.topic, s.channel, m) })
		must(consumer.ConnectToNSQLookupds([]string{"lookupd1:4161", "lookupd2:4161"}))
		consumers = append(consumers, consumer)
	}
	<-signals
	for _, consumer := range consumers {
		consumer.Stop()
	}
	for _, consumer := range consumers {
		<-consumer.StopChan
	}
}

func newConsumer(topic, channel string, c *nsq.Config, handle nsq.HandlerFunc) *nsq.Consumer {
	consumer, err := nsq.NewConsumer(topic, channel, c)
	must(err)
	consumer.SetLogger(log.Default(), nsq.LogLevelWarning)
	consumer.AddConcurrentHandlers(handle, c.MaxInFlight)
	return consumer
}

func work(topic, channel string, m *nsq.Message) error {
	if m.Attempts == 1 {
		switch rand.IntN(50) {
		case 0, 1:
			m.RequeueWithoutBackoff(0)
			return nil
		case 2, 3:
			m.RequeueWithoutBackoff(2 * time.Second)
			return nil
		case 4:
			time.Sleep(2 * time.Second)
			m.Touch()
			time.Sleep(2 * time.Second)
		case 5:
			time.Sleep(4 * time.Second) // longer than --msg-timeout
			m.RequeueWithoutBackoff(0)
			return nil
		}
	}
	return finish(topic, channel, m)
}

func finish(topic, channel string, m *nsq.Message) error {
	id, _, _ := strings.Cut(string(m.Body), " ")
	if !strings.HasPrefix(id, topic+"-") || string(m.Body) != body(id) {
		note("damaged", channel, fmt.Sprintf("%.80x.", m.Body))
		return nil
	}
	note("done", channel, id)
	return nil
}

// subscribe reads a channel of one nsqd for a while, as nsq_tail does.
func subscribe(node, topic, channel string, duration time.Duration, handle nsq.HandlerFunc) error {
	c := config()
	c.MaxInFlight = 100
	c.OutputBufferTimeout = 25 * time.Millisecond
	consumer := newConsumer(topic, channel, c, handle)
	defer consumer.Stop()
	err := consumer.ConnectToNSQD(node + ":4150")
	if err == nil {
		time.Sleep(duration)
	}
	return err
}
