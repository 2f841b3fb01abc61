// A client with a persistent session, which connects again and repeats its packets: see "Clean session / Durable connections" in mqtt(7).

package main

import (
	"errors"
	"fmt"
	"log"
	"slices"
	"sync"
	"time"
)

type session struct {
	options
	filters []string
	deliver func(message)
	sleeps  bool // it leaves for two seconds in five

	mu         sync.Mutex
	conn       *connection
	began      int64 // when the broker made the session, or when this process first used it
	subscribed bool
	lastID     uint16
	flights    []*flight
	received   map[uint16]string // messages with QoS 2 that are not released
}

// flight is a message that the broker has not confirmed.
type flight struct {
	message
	id       uint16
	released bool
	done     func()
}

func (s *session) run() {
	s.received = map[uint16]string{}
	for {
		err := s.serve()
		if err == nil {
			time.Sleep(2 * time.Second)
			continue
		}
		log.Println(s.id, "has no connection:", err)
		time.Sleep(time.Second)
	}
}

func (s *session) serve() error {
	c, err := dial(s.options)
	if err != nil {
		return err
	}
	defer c.Close()
	s.resume(c)
	defer s.suspend()
	stop := make(chan struct{})
	defer close(stop)
	go s.keep(c, stop)
	connected := time.Now()
	open := map[uint16]bool{} // what counts against the Receive Maximum
	for {
		p, err := c.read()
		if err != nil && s.sleeps && time.Since(connected) >= 3*time.Second {
			return nil
		}
		if err != nil {
			return err
		}
		s.handle(c, p, open)
	}
}

// keep sends the pings, or ends the connection of a client that sleeps.
func (s *session) keep(c *connection, stop chan struct{}) {
	for {
		select {
		case <-stop:
			return
		case <-time.After(3 * time.Second):
		}
		if s.sleeps {
			c.send(disconnect)
			c.Close()
			return
		}
		c.send(pingreq)
	}
}

func (s *session) resume(c *connection) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !c.present && s.began != 0 {
		record("forgot", s.broker, "the-session-of-"+s.id, s.began)
	}
	if !c.present || s.began == 0 {
		s.began = now()
		s.subscribed = len(s.filters) == 0
		clear(s.received)
	}
	if !s.subscribed {
		c.subscribe(2, s.filters...)
	}
	for _, f := range s.flights {
		if f.released {
			c.send(pubrel, short(f.id))
		} else {
			c.publish(f.message, f.id, true)
		}
	}
	s.conn = c
}

func (s *session) suspend() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conn = nil
}

func (s *session) handle(c *connection, p packet, open map[uint16]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.flights, func(f *flight) bool { return f.id == p.id })
	switch p.kind {
	case suback:
		s.subscribed = true
	case publish:
		if s.receiveMaximum > 0 && p.qos > 0 && !open[p.id] && len(open) >= int(s.receiveMaximum) {
			record("wrong", s.id, "more-messages-in-flight-than-its-Receive-Maximum", 0)
		}
		// The text is compared too, because a broker that was killed can use an id again.
		if p.qos < 2 || s.received[p.id] != p.payload {
			s.deliver(p.message)
		}
		if p.qos == 1 {
			c.send(puback, short(p.id))
		}
		if p.qos == 2 {
			s.received[p.id] = p.payload
			open[p.id] = true
			c.send(pubrec, short(p.id))
		}
	case pubrel:
		delete(s.received, p.id)
		delete(open, p.id)
		c.send(pubcomp, short(p.id))
	case pubrec:
		if i >= 0 {
			s.flights[i].released = true
		}
		c.send(pubrel, short(p.id))
	case puback, pubcomp:
		if i >= 0 {
			s.flights[i].done()
			s.flights = slices.Delete(s.flights, i, i+1)
		}
	}
}

// publish numbers the message, and waits for its confirmation. A message that is late stays in flight.
func (s *session) publish(kind string, qos byte) error {
	done, err := s.begin(kind, qos)
	if err != nil {
		return err
	}
	select {
	case <-done:
		return nil
	case <-time.After(3 * time.Second):
		return errors.New(s.id + " has no confirmation")
	}
}

func (s *session) begin(kind string, qos byte) (done chan struct{}, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	const most = 6 // below the Receive Maximum of each broker
	if s.conn == nil || len(s.flights) >= most {
		return nil, errors.New(s.id + " cannot publish now")
	}
	topic := fmt.Sprintf("%s/%s/v%d/q%d", kind, s.broker, s.version, qos)
	id := topic + "/" + newID()
	m := message{topic: topic, payload: payload(id), qos: qos, properties: label(id)}
	if kind == "state" {
		m.topic = id
		m.retain = true
	}
	done = make(chan struct{})
	s.lastID = s.lastID%0xfffe + 1
	s.flights = append(s.flights, &flight{message: m, id: s.lastID, done: func() {
		record("confirmed", s.broker, id, 0)
		close(done)
	}})
	record("sent", s.broker, id, 0)
	s.conn.publish(m, s.lastID, false)
	return done, nil
}

func (s *session) health() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.subscribed || s.conn == nil && !s.sleeps {
		return errors.New(s.id + " is not connected")
	}
	return nil
}
