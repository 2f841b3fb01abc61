// The ways in which the application uses the library: see its README, and the doc comments of Client, ClientOptions and Token.

package main

import (
	"errors"
	"fmt"
	"log"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"
)

const (
	broker   = "tcp://broker:1883"
	patience = 3 * time.Second
)

type profile struct {
	name       string
	persistent bool // no clean session
	files      bool // a FileStore
	unordered  bool // handlers may block
	manual     bool // the application connects again, and not the library
	idle       bool // no readings, so that only pings keep the connection
}

var profiles = []profile{
	{name: "files", persistent: true, files: true},
	{name: "memory", persistent: true, unordered: true},
	{name: "clean"},
	{name: "manual", manual: true},
	{name: "idle", idle: true},
}

// client is a long-lived client of the library.
type client struct {
	profile
	mqtt    mqtt.Client
	id      string
	online  atomic.Bool
	waiting sync.Map // a channel for each message that the client expects
}

// newClient connects in the background. The client subscribes to its own inbox, and to `filter` unless that is empty.
func newClient(role string, p profile, filter string, handler func(*client, mqtt.Message)) *client {
	c := &client{profile: p, id: role[:3] + "-" + p.name}
	if role == "sensor" && p.persistent && !p.files { // the state of its session ends with the process
		c.id += fmt.Sprint("-", process%1e8)
	}
	receive := func(_ mqtt.Client, m mqtt.Message) {
		if strings.HasPrefix(m.Topic(), "inbox/") {
			c.wake(string(m.Payload()))
			return
		}
		handler(c, m)
	}
	options := mqtt.NewClientOptions()
	options.AddBroker(broker)
	options.SetClientID(c.id)
	options.SetCleanSession(!p.persistent)
	options.SetOrderMatters(!p.unordered)
	options.SetAutoReconnect(!p.manual)
	options.SetKeepAlive(4 * time.Second)
	options.SetPingTimeout(2 * time.Second)
	options.SetMaxReconnectInterval(4 * time.Second)
	options.SetWill("status/"+c.id, "offline", 1, true)
	options.SetDefaultPublishHandler(receive) // a session may have messages before Subscribe is called
	if p.files {
		options.SetStore(mqtt.NewFileStore("/data/" + c.id))
	}
	if p.unordered {
		options.SetConnectTimeout(5 * time.Second)
		options.SetWriteTimeout(5 * time.Second)
	}
	options.SetOnConnectHandler(func(mqtt.Client) {
		log.Println(c.id, "is connected")
		c.online.Store(true)
		go c.subscribe(filter, receive)
	})
	options.SetConnectionLostHandler(func(_ mqtt.Client, err error) {
		log.Println(c.id, "has lost its connection:", err)
		c.online.Store(false)
		if p.manual {
			go c.connect()
		}
	})
	addOptions(options, p)
	c.mqtt = mqtt.NewClient(options)
	go c.connect()
	return c
}

func (c *client) connect() {
	for {
		time.Sleep(500 * time.Millisecond)
		err := call(c.id, "Connect", c.mqtt.Connect)
		if err == nil {
			return
		}
		log.Println(c.id, "cannot connect:", err)
	}
}

// subscribe runs after each connect. If the connection ends meanwhile, the next one subscribes again.
func (c *client) subscribe(filter string, receive mqtt.MessageHandler) {
	began := now()
	filters := map[string]byte{"inbox/" + c.id: 1}
	if filter != "" {
		filters[filter] = 2
	}
	err := call(c.id, "SubscribeMultiple", func() mqtt.Token { return c.mqtt.SubscribeMultiple(filters, receive) })
	if err != nil {
		log.Println(c.id, "cannot subscribe:", err)
		return
	}
	record("subscribed", c.id, fmt.Sprint(began))
	_ = call(c.id, "Publish", func() mqtt.Token { return c.mqtt.Publish("status/"+c.id, 1, true, "online") })
}

func (c *client) wake(id string) {
	arrived, found := c.waiting.LoadAndDelete(id)
	if found {
		close(arrived.(chan struct{}))
	}
}

// ask publishes a message, and waits until its text comes back in the inbox.
func (c *client) ask(topic string, qos byte) error {
	id := c.id + " " + newID()
	arrived := make(chan struct{})
	c.waiting.Store(id, arrived)
	defer c.waiting.Delete(id)
	go call(c.id, "Publish", func() mqtt.Token { return c.mqtt.Publish(topic, qos, false, id) })
	select {
	case <-arrived:
		return nil
	case <-time.After(patience):
		return fmt.Errorf("%s has no answer to its message on %s", c.id, topic)
	}
}

// publish sends one reading, and notes in the ledger what the library says about it.
func (c *client) publish(qos byte) error {
	id := fmt.Sprintf("%s/q%d/%s", c.name, qos, newID())
	topic := fmt.Sprintf("data/%s/q%d", c.name, qos)
	stored := c.files && qos > 0 && (storesOffline || c.online.Load())
	record("sent", c.id, id)
	token := begin(c.id, "Publish", func() mqtt.Token { return c.mqtt.Publish(topic, qos, false, payload(id)) })
	if !token.WaitTimeout(patience) {
		if stored {
			record("stored", c.id, id)
		}
		await(c.id, fmt.Sprint("Publish-QoS-", qos), token)
	}
	err := token.Error()
	if err != nil {
		record("failed", c.id, id)
		return fmt.Errorf("%s: %w", id, err)
	}
	record("confirmed", c.id, id)
	return nil
}

// job uses a client for one task, as a script does.
func job() error {
	id := "job-" + newID()
	arrived := make(chan struct{}, 1)
	options := mqtt.NewClientOptions()
	options.AddBroker(broker)
	options.SetClientID(id)
	options.SetMaxReconnectInterval(4 * time.Second)
	c := mqtt.NewClient(options)
	err := call("job", "Connect", c.Connect)
	if err != nil {
		return err
	}
	defer func() {
		defer watch("call", "job", "Disconnect")()
		c.Disconnect(250)
	}()
	receive := func(mqtt.Client, mqtt.Message) {
		select {
		case arrived <- struct{}{}:
		default:
		}
	}
	steps := []struct {
		name string
		do   func() mqtt.Token
	}{
		{"Subscribe", func() mqtt.Token { return c.Subscribe("jobs/"+id, 1, receive) }},
		{"Publish", func() mqtt.Token { return c.Publish("jobs/"+id, 1, false, id) }},
		{"Unsubscribe", func() mqtt.Token { return c.Unsubscribe("jobs/" + id) }},
	}
	for _, step := range steps {
		time.Sleep(300 * time.Millisecond)
		token := begin("job", step.name, step.do)
		if !token.WaitTimeout(patience) {
			return errors.New("a job has given up on " + step.name)
		}
		if token.Error() != nil {
			return token.Error()
		}
	}
	if len(arrived) == 0 {
		return errors.New("a job has not received its own message")
	}
	return nil
}

// call calls a method of the library, and waits for its token.
func call(who, name string, method func() mqtt.Token) error {
	token := begin(who, name, method)
	await(who, name, token)
	return token.Error()
}

func begin(who, name string, method func() mqtt.Token) mqtt.Token {
	defer watch("call", who, name)()
	return method()
}

func await(who, name string, token mqtt.Token) {
	defer watch("token", who, name)()
	token.Wait()
}

// watch notes in the ledger if more than a second passes before its result is called, and then also the end.
func watch(kind, who, name string) (end func()) {
	id := name + "/" + newID()
	timer := time.AfterFunc(time.Second, func() { record(kind+"-waits", who, id) })
	return func() {
		if !timer.Stop() {
			record(kind+"-ends", who, id)
		}
	}
}
