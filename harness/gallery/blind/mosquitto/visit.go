// Clients that come and go. They use wills and retained messages (mqtt(7)), and the intervals of MQTT 5 that mosquitto(8) lists in
// "Packet properties". A visit that meets an error just ends.

package main

import (
	"fmt"
	"io"
	"time"
)

// die leaves without DISCONNECT, so that the broker must publish the will. A session that ends first cuts the delay short.
func die(broker string, version byte, delay, expiry uint32) {
	topic := fmt.Sprintf("will/%s/v%d/q1", broker, version)
	id := topic + "/" + newID()
	will := &message{topic: topic, payload: payload(id), qos: 1}
	record("sent", broker, id, now()+int64(min(delay, expiry))*1000)
	c, err := dial(options{broker: broker, id: "dying-" + newID(), version: version, clean: true, expiry: expiry, will: will, willDelay: delay})
	if err != nil {
		return
	}
	time.Sleep(time.Second)
	c.Close()
	record("confirmed", broker, id, 0)
}

// visit leaves a session behind, for which two messages wait. When it returns, 4 s have long passed, and 600 s have not.
func visit(broker string, expiry uint32) {
	o := options{broker: broker, id: "visitor-" + newID(), version: 5, clean: true, expiry: expiry}
	topic := "visit/" + o.id
	err := leave(o, topic)
	if err != nil {
		return
	}
	c, err := dial(options{broker: broker, id: "caller-" + newID(), version: 5, clean: true})
	if err != nil {
		return
	}
	c.publish(message{topic: topic, payload: "brief", qos: 1, properties: seconds(0x02, 4)}, 1, false)
	c.publish(message{topic: topic, payload: "lasting", qos: 1, properties: seconds(0x02, 600)}, 2, false)
	_, err = c.await(puback)
	if err == nil {
		_, err = c.await(puback)
	}
	c.send(disconnect)
	c.Close()
	if err != nil {
		return
	}
	left := now()
	time.Sleep(8 * time.Second)
	for !reachable(broker) {
		time.Sleep(2 * time.Second)
	}
	time.Sleep(3 * time.Second) // a broker that has just started gets time to remove what has expired
	comeBack(o, topic, left)
}

// leave subscribes, and waits until the broker has closed the connection.
func leave(o options, topic string) error {
	c, err := dial(o)
	if err != nil {
		return err
	}
	defer c.Close()
	c.subscribe(1, topic)
	_, err = c.await(suback)
	if err != nil {
		return err
	}
	c.send(disconnect)
	_, err = io.Copy(io.Discard, c.in)
	return err
}

func reachable(broker string) bool {
	c, err := dial(options{broker: broker, id: "probe-" + newID(), version: 4, clean: true})
	if err != nil {
		return false
	}
	c.send(disconnect)
	c.Close()
	return true
}

func comeBack(o options, topic string, left int64) {
	lasts := o.expiry > 4
	o.clean = false
	o.expiry = 0
	c, err := dial(o)
	if err != nil || now()-left > 500_000 {
		return
	}
	defer c.Close()
	switch {
	case lasts && !c.present:
		record("forgot", o.broker, "the-session-of-"+o.id, left)
	case !lasts && c.present:
		record("kept", o.broker, "the-expired-session-of-"+o.id, left)
	case lasts:
		messages, err := drain(c, topic)
		if err != nil {
			return
		}
		lasting := false
		for _, m := range messages {
			lasting = lasting || m.payload == "lasting"
			if m.payload == "brief" {
				record("kept", o.broker, "an-expired-message-for-"+o.id, left)
			}
		}
		if !lasting {
			record("forgot", o.broker, "a-message-for-"+o.id, left)
		}
	}
	c.send(disconnect)
}

// drain subscribes, and returns what the broker sends before a message that the client has published after that.
func drain(c *connection, filter string) (messages []message, err error) {
	end := message{topic: "end/" + newID(), qos: 1}
	c.subscribe(1, filter, end.topic)
	c.publish(end, 1, false)
	for {
		p, err := c.await(publish)
		if err != nil {
			return nil, err
		}
		if p.qos == 1 {
			c.send(puback, short(p.id))
		}
		if p.topic == end.topic {
			return messages, nil
		}
		messages = append(messages, p.message)
	}
}

// retained returns the retained messages by their topics.
func retained(broker, filter string) (map[string]string, error) {
	c, err := dial(options{broker: broker, id: "reader-" + newID(), version: 4, clean: true})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	defer c.send(disconnect)
	messages, err := drain(c, filter)
	state := map[string]string{}
	for _, m := range messages {
		state[m.topic] = m.payload
	}
	return state, err
}
