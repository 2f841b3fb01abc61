// This file follows "ZooKeeper Watches" in the Programmer's Guide. A feed is a row of sequence nodes.

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/go-zookeeper/zk"

	"raftlab/gallery/client"
)

const eventsMax = 20 // in one answer

// stream looks for the next znode only when its watch has fired, so a lost notification stops it.
type stream struct {
	last     int64 // id of the last operation that has read the stream
	position int64 // of the last event, and the sequence number of the next one
	created  <-chan zk.Event
}

type event struct {
	Position int64           `json:"position"`
	Changes  json.RawMessage `json:"changes"`
}

func (c *connection) watch(feed string, op client.Operation) client.Answer {
	var call struct{ After, Continues, Wait int64 }
	err := json.Unmarshal([]byte(op.Value), &call)
	if err != nil {
		return client.Failed(err)
	}
	if c.stream.last == 0 || c.stream.last != call.Continues {
		c.stream = stream{position: call.After}
	}
	c.stream.last = op.ID
	events, err := c.follow(feed, time.After(time.Duration(call.Wait)*time.Millisecond))
	if err != nil {
		c.stream = stream{}
	}
	return result(events, err)
}

func (c *connection) follow(feed string, timeout <-chan time.Time) ([]event, error) {
	s := &c.stream
	events := []event{}
	for len(events) < eventsMax {
		if s.created != nil && len(events) > 0 {
			break
		}
		if s.created != nil {
			select {
			case <-timeout:
				return events, nil
			case <-s.created: // also at the end of the session
				s.created = nil
			}
		}
		path := fmt.Sprintf("%s/event_%010d", feed, s.position)
		data, _, err := c.Get(path)
		if err == nil {
			s.position++
			events = append(events, event{s.position, data})
			continue
		}
		if !errors.Is(err, zk.ErrNoNode) {
			return nil, err
		}
		exists, _, created, err := c.ExistsW(path)
		if err != nil {
			return nil, err
		}
		if !exists {
			s.created = created
		}
	}
	return events, nil
}
