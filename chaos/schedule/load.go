package schedule

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"

	"raftlab/chaos/internal/humanize"
)

// Load describes the clients. Some bugs show only under high load, or only if clients continue to query an isolated leader.
type Load struct {
	Clients int     `json:"clients"`
	Keys    int     `json:"keys"` // number of keys in use at the same time
	Rate    float64 `json:"rate"` // operations per second over all clients
	// Calm, if it is not zero, is the rate at which operations can see little. Rate then holds only around the start and the heal of a fault,
	// during commands and an absence of more than 3 s, after a change of leader or an outage, and while a trigger waits for operations.
	// See loadgen.LoadConfig.Calm.
	Calm float64 `json:"calm,omitempty"`
	// AtLeader is the number of clients that query only the leader. While a fault affects the leader, they continue to query
	// this node, even after the election of another leader.
	AtLeader int `json:"at_leader"`
	// Readers is the number of clients that only read, or only watch. See loadgen.LoadConfig.Readers.
	Readers int `json:"readers,omitempty"`
	// ValueSize is the number of bytes to which clients pad the values that they write into registers. The history contains the values
	// without the padding. Zero means no padding.
	ValueSize int `json:"value_size,omitempty"`
}

var DefaultLoad = Load{Clients: 10, Keys: 10, Rate: 100}

// Or replaces each zero field of the load by the value from `other`. A calm rate belongs to its rate, so a load with another rate
// does not get it.
func (l Load) Or(other Load) Load {
	if l.Rate == 0 || l.Rate == other.Rate {
		l.Calm = cmp.Or(l.Calm, other.Calm)
	}
	l.Clients, l.Keys = cmp.Or(l.Clients, other.Clients), cmp.Or(l.Keys, other.Keys)
	l.Rate, l.AtLeader = cmp.Or(l.Rate, other.Rate), cmp.Or(l.AtLeader, other.AtLeader)
	l.Readers = cmp.Or(l.Readers, other.Readers)
	l.ValueSize = cmp.Or(l.ValueSize, other.ValueSize)
	return l
}

// AtLeaderOf returns how many of `clients` clients query only the leader, so that their share is the same as in l.
func (l Load) AtLeaderOf(clients int) int {
	return l.AtLeader * clients / cmp.Or(l.Clients, DefaultLoad.Clients)
}

// String formats the load as a line of a schedule, without the fields that are zero.
func (l Load) String() string {
	text := "load"
	for _, field := range []struct {
		name  string
		value float64
	}{
		{"clients", float64(l.Clients)}, {"keys", float64(l.Keys)}, {"rate", l.Rate}, {"calm", l.Calm},
		{"at-leader", float64(l.AtLeader)}, {"readers", float64(l.Readers)},
	} {
		if field.value != 0 {
			text += " " + field.name + "=" + strconv.FormatFloat(field.value, 'f', -1, 64)
		}
	}
	if l.ValueSize != 0 {
		text += " value-size=" + humanize.Size(uint64(l.ValueSize))
	}
	return text
}

// parseLoad parses the words after `load`, such as clients=32.
func parseLoad(words []string) (l Load, err error) {
	counts := map[string]*int{"clients": &l.Clients, "keys": &l.Keys, "at-leader": &l.AtLeader, "readers": &l.Readers}
	for _, word := range words {
		name, text, _ := strings.Cut(word, "=")
		valid := false
		if count := counts[name]; count != nil {
			n, err := strconv.ParseUint(text, 10, 31)
			mayBeZero := name == "at-leader" || name == "readers"
			*count = int(n)
			valid = err == nil && (n > 0 || mayBeZero)
		} else if name == "rate" {
			l.Rate, err = strconv.ParseFloat(text, 64)
			valid = err == nil && l.Rate > 0
		} else if name == "calm" {
			l.Calm, err = strconv.ParseFloat(text, 64)
			valid = err == nil && l.Calm >= 0.01 && !math.IsInf(l.Calm, 0)
		} else if name == "value-size" {
			size, ok := humanize.ParseSize(text)
			l.ValueSize, valid = int(size), ok && size > 0
		}
		if !valid {
			return l, fmt.Errorf("invalid load setting %q; a full line looks like `load clients=32 keys=16 rate=600 calm=60 at-leader=20 value-size=4KiB`", word)
		}
	}
	return l, nil
}
