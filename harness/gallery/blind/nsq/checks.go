// The invariants are the promises of "Features & Guarantees", and of "Design" about delivery and discovery.

package main

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/nsqio/go-nsq"
)

// topicStats and channelStats are parts of the answer to /stats.
type topicStats struct {
	Name     string `json:"topic_name"`
	Depth    int
	Paused   bool
	Channels []channelStats
}

type channelStats struct {
	Name     string `json:"channel_name"`
	Depth    int
	InFlight int `json:"in_flight_count"`
	Deferred int `json:"deferred_count"`
	Paused   bool
	Clients  []struct {
		InFlight int `json:"in_flight_count"`
	}
}

func noted(kind string) func() ([]string, error) {
	return func() (wrong []string, _ error) {
		for _, e := range events() {
			if e.kind == kind {
				wrong = append(wrong, e.place+" "+e.subject)
			}
		}
		return wrong, nil
	}
}

// lost lists accepted messages that a channel has not got. An unclean shutdown excuses all earlier messages of that nsqd, except those
// that nsqd1 has synced to the backlog of "archive".
func lost() (wrong []string, _ error) {
	for _, node := range nsqds {
		err := unpause(node) // a fault may have interrupted the operator
		if err != nil {
			return nil, err
		}
		err = subscribe(node, "orders", "archive", time.Second, func(m *nsq.Message) error { return finish("orders", "archive", m) })
		if err != nil {
			return nil, err
		}
	}
	all := events()
	kills := lastKills(all)
	sent := map[string]int{}
	done := map[[2]string]bool{}
	for i, e := range all {
		switch e.kind {
		case "sent":
			sent[e.subject] = i
		case "done":
			done[[2]string{e.place, e.subject}] = true
		}
	}
	for i, e := range all {
		if e.kind != "accepted" {
			continue
		}
		topic, _, _ := strings.Cut(e.subject, "-")
		for _, channel := range channels[topic] {
			if done[[2]string{channel, e.subject}] {
				continue
			}
			if sent[e.subject] > kills[e.place] || channel == "archive" && e.place == "nsqd1" && synced(all[i:]) {
				wrong = append(wrong, fmt.Sprintf("%s: accepted by %s, missing in %s", e.subject, e.place, channel))
			}
		}
	}
	return wrong, nil
}

// synced says whether the process that has accepted the first event went on to work for several times --sync-timeout.
func synced(from []event) bool {
	seconds := map[int64]bool{}
	for _, e := range from {
		if e.place != from[0].place {
			continue
		}
		if e.kind == "started" {
			break
		}
		if e.kind == "accepted" {
			seconds[e.second] = true
		}
	}
	return len(seconds) > 5
}

func eachNSQD(check func(node string, topics []topicStats) []string) func() ([]string, error) {
	return func() (wrong []string, _ error) {
		for _, node := range nsqds {
			var stats struct{ Topics []topicStats }
			err := get(node+":4151/stats?format=json&include_mem=false", &stats)
			if err != nil {
				return nil, err
			}
			for _, line := range check(node, stats.Topics) {
				wrong = append(wrong, node+": "+line)
			}
		}
		return wrong, nil
	}
}

func waiting(_ string, topics []topicStats) (wrong []string) {
	for _, t := range topics {
		if channels[t.Name] == nil {
			continue
		}
		if t.Depth != 0 {
			wrong = append(wrong, fmt.Sprintf("%s has the depth %d", t.Name, t.Depth))
		}
		for _, c := range t.Channels {
			if c.Depth != 0 || c.InFlight != 0 || c.Deferred != 0 {
				wrong = append(wrong, fmt.Sprintf("%s/%s has the depth %d, %d in flight, %d deferred", t.Name, c.Name, c.Depth, c.InFlight, c.Deferred))
			}
			for _, client := range c.Clients {
				if client.InFlight != 0 {
					wrong = append(wrong, fmt.Sprintf("a client of %s/%s has %d in flight", t.Name, c.Name, client.InFlight))
				}
			}
		}
	}
	return wrong
}

func discovery(node string, topics []topicStats) (wrong []string) {
	type producer struct {
		Address string `json:"broadcast_address"`
		Topics  []string
	}
	isOther := func(p producer) bool { return p.Address != node }
	for _, lookupd := range lookupds {
		var nodes struct{ Producers []producer }
		err := get(lookupd+":4161/nodes", &nodes)
		own := slices.DeleteFunc(nodes.Producers, isOther)
		if err != nil || len(own) != 1 {
			wrong = append(wrong, fmt.Sprintf("%s lists this node %d times (error: %v)", lookupd, len(own), err))
			continue
		}
		for _, name := range own[0].Topics {
			if !slices.ContainsFunc(topics, func(t topicStats) bool { return t.Name == name }) {
				wrong = append(wrong, fmt.Sprintf("%s lists the topic %s, which is gone", lookupd, name))
			}
		}
		for _, t := range topics {
			var found struct {
				Channels  []string
				Producers []producer
			}
			err := get(lookupd+":4161/lookup?topic="+url.QueryEscape(t.Name), &found)
			if err != nil || len(slices.DeleteFunc(found.Producers, isOther)) == 0 {
				wrong = append(wrong, fmt.Sprintf("%s lacks the topic %s (error: %v)", lookupd, t.Name, err))
				continue
			}
			for _, c := range t.Channels {
				if !slices.Contains(found.Channels, c.Name) {
					wrong = append(wrong, fmt.Sprintf("%s lacks the channel %s/%s", lookupd, t.Name, c.Name))
				}
			}
		}
	}
	return wrong
}

func metadata(node string, topics []topicStats) (wrong []string) {
	paused := map[string]bool{} // has each topic and channel
	for _, t := range topics {
		paused[t.Name] = t.Paused
		for _, c := range t.Channels {
			paused[t.Name+"/"+c.Name] = c.Paused
		}
	}
	if !paused["held"] || !paused["held/held"] {
		wrong = append(wrong, "the topic held or its channel is gone, or no longer paused")
	}
	gone := []string{"live#ephemeral", "orders/tail#ephemeral"}
	all := events()
	sent := map[string]bool{} // since the last unclean shutdown
	for _, e := range all[lastKills(all)[node]:] {
		if e.kind == "sent" {
			sent[e.subject] = true
		}
		if e.kind == "deleted" && e.place == node && sent[e.subject] {
			gone = append(gone, e.subject)
		}
	}
	for _, name := range gone {
		_, exists := paused[name]
		if exists {
			wrong = append(wrong, name+" still exists")
		}
	}
	return wrong
}

func connections(_ string, topics []topicStats) (wrong []string) {
	want := map[string]int{}
	have := map[string]int{}
	for _, s := range subscriptions {
		want[s.topic+"/"+s.channel]++
	}
	for _, t := range topics {
		for _, c := range t.Channels {
			have[t.Name+"/"+c.Name] = len(c.Clients)
		}
	}
	for name, count := range want {
		if have[name] != count {
			wrong = append(wrong, fmt.Sprintf("%s has %d clients instead of %d", name, have[name], count))
		}
	}
	slices.Sort(wrong)
	return wrong
}
