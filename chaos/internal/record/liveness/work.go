package liveness

import (
	"fmt"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/internal/harness/control"
)

// A livelock can keep the machine so busy that virtual time hardly passes. So a wait also exceeds its bound when one node has sent
// another more messages than a busy link carries within the bound.

const (
	// BurstLength is the time for which messages are counted together.
	BurstLength = 100 * time.Millisecond
	// floodMin is the shortest wait that counts as a flood. A correct leader may repair a long log with one message for each entry.
	floodMin = 2 * time.Second

	busyRateMin          = 2000 // twice what a node can send in virtual time if it waits for each reply
	messagesPerOperation = 10

	// The steady rate of a store is its mean over steadyWindow. A link may carry steadyFactor times as much, as a request and as a reply.
	steadyWindow = 5 * time.Second
	steadyFactor = 2
)

// Work has the times in which nodes sent each other unusually many messages. Only virtual time counts them.
type Work struct {
	BusyRate int     `json:"busy_rate"`        // see the function BusyRate
	Bursts   []Burst `json:"bursts,omitempty"` // in the order of their times
}

// BusyRate returns the most messages in a second that one node needs to send to another under a load.
func BusyRate(operationsPerSecond float64) int {
	return max(busyRateMin, int(messagesPerOperation*operationsPerSecond))
}

// Link is one direction between two nodes.
type Link struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// Burst is a time of BurstLength in which a link exceeded the busy rate. Each write to a socket counts as a message.
type Burst struct {
	Link
	At       time.Duration `json:"at_ns"`
	Messages int           `json:"messages"`
}

// Flood is the work on one link during a wait.
type Flood struct {
	Link
	Messages int `json:"messages"`
	Bound    int `json:"bound"`
}

// Flood returns the busiest link of a wait, and reports whether it has exceeded the bound. If a node is named, only its links count.
// What the store sent steadily before the faults raises the bound.
func (w Work) Flood(wait control.Interval, bound time.Duration, node string, faults ...fault.Record) (flood Flood, exceeds bool) {
	if len(w.Bursts) == 0 || wait.To-wait.From < floodMin {
		return flood, false
	}

	sent := map[Link]int{}
	for _, b := range w.Bursts {
		isDuring := wait.From <= b.At && b.At+BurstLength <= wait.To
		concernsNode := node == "" || b.From == node || b.To == node
		if !isDuring || !concernsNode {
			continue
		}

		sent[b.Link] += b.Messages
		if sent[b.Link] > flood.Messages {
			flood = Flood{Link: b.Link, Messages: sent[b.Link]}
		}
	}

	allowedRate := float64(w.BusyRate) + steadyFactor*w.steadyRate(calmUntil(wait, faults))
	flood.Bound = int(bound.Seconds() * allowedRate)
	return flood, flood.Messages > flood.Bound
}

// calmUntil returns the end of the time in which the store was undisturbed: the first fault, or else a while before the wait.
func calmUntil(wait control.Interval, faults []fault.Record) time.Duration {
	first := wait.To
	for _, f := range faults {
		hasBegun := f.From > 0
		if hasBegun {
			first = min(first, f.From)
		}
	}

	if first == wait.To {
		return wait.From - floodMin
	}
	return first
}

// steadyRate returns the messages per second on the busiest link before a time, such as the heartbeats of many Raft groups. It holds for
// each link, because this traffic moves with the leader.
func (w Work) steadyRate(until time.Duration) (rate float64) {
	sent := map[Link]int{}
	since := until // a young cluster has not filled the window
	for _, b := range w.Bursts {
		if until-steadyWindow <= b.At && b.At+BurstLength <= until {
			sent[b.Link] += b.Messages
			since = min(since, b.At)
		}
	}

	for _, messages := range sent {
		rate = max(rate, float64(messages)/(until-since).Seconds())
	}
	return rate
}

// IsBusy reports whether a burst has just ended, so that the next one has likely begun.
func (w Work) IsBusy(now time.Duration) bool {
	return len(w.Bursts) > 0 && now-w.Bursts[len(w.Bursts)-1].At <= 2*BurstLength
}

func (f Flood) String() string {
	return fmt.Sprintf("a livelock: %s sent %s messages to %s meanwhile (limit %s)",
		f.From, humanize.Thousands(f.Messages), f.To, humanize.Thousands(f.Bound))
}
