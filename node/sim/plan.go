package sim

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/node/internal/driver"
	"raftlab/node/internal/kv"
)

// Plan contains everything that determines a run: two runs of the same plan are equal. The directory testdata contains the
// plans of runs that once found a bug.
type Plan struct {
	Seed    uint64 // seed of the random decisions during the run: latencies, losses, client operations
	Members int    // voters at the start
	Clients int
	Keys    int           // number of keys that the clients use at the same time
	Ops     int           // maximum number of client operations before the faults end
	Value   int           // maximum size of a value in bytes
	Until   time.Duration // virtual time at which the faults end

	Tick          time.Duration
	Heartbeat     int // ticks between two heartbeats
	Election      int // minimum election timeout in ticks
	Tail          int // number of entries that the log keeps, although a snapshot already contains them
	AppendBytes   int // maximum size of one append message
	Inflight      int // maximum number of appends that the leader sends to a follower before it waits for a reply
	InflightBytes int
	Uncommitted   int // maximum size of uncommitted commands in bytes
	Snapshot      int // number of entries between two snapshots; zero: no snapshots
	SnapshotBytes int // a node takes a snapshot when the new entries have this size and are larger than the state; zero: the size does not matter
	Segment       int // size of a log file in bytes
	Chunk         int // a log file grows by this number of bytes at a time

	LatencyMin, LatencyMax time.Duration
	Loop                   time.Duration // a node waits for this time after a message, and then handles all messages that have arrived
	Ordered                bool          // each link keeps the order of its messages, like a TCP stream
	Loss                   float64       // share of messages that are lost
	Duplicate              float64       // share of messages that arrive twice
	Late                   float64       // share of messages that take up to LateMax longer
	LateMax                time.Duration
	Slow                   time.Duration // additional latency of entries to every second node, so that heartbeats overtake them
	Stream                 time.Duration // maximum duration of a snapshot transfer
	SyncMin, SyncMax       time.Duration // duration of one fsync
	Think                  time.Duration // pause of a client between two calls
	Burst                  time.Duration // clients start calls only at multiples of this time, so that many calls are concurrent; zero: clients start calls at any time
	Patience               time.Duration // timeout of a client call
	Sessions               float64       // share of writes with an idempotency key; clients repeat such writes after a timeout
	Remembered             int           // maximum number of idempotency keys that the store remembers; zero: as many as in raftd
	Since                  float64       // share of writes with an idempotency key that also have Idempotency-Since
	Txns                   float64       // share of client calls that are transactions
	Near                   bool          // messages between clients and nodes take no time
	Old                    int           // number of nodes that start with the oldest release
	Apply                  time.Duration // maximum delay before the state machine applies entries; zero: no delay
	Uneven                 int           // number of entries that every second node keeps in its log in addition to Tail
	Memory                 int           // memory for the data of a node in bytes; zero: no limit
	CatchUp                bool          // a leader keeps the entries after a snapshot that it sends, as in raftd; otherwise it acts as if they did not fit
	Expiring               float64       // share of client calls that write with a TTL, or add to a counter
	Watchers               int           // number of clients that follow a watch
	History                int           // memory of a node for the history of watches, in bytes
	Trees                  float64       // share of client calls that fill a tree of keys, or delete a prefix

	Faults []Fault
}

// Fault is one fault with its time and duration.
type Fault struct {
	At   time.Duration
	Kind FaultKind
	Who  int           // number of the target node, from 1; zero: the leader at that time
	For  time.Duration // time until the fault is healed or the node restarts
	N    uint64        // a parameter of the fault type, for example a set of nodes or a percentage; see FaultKind
}

func (f Fault) String() string {
	target := "leader"
	if f.Who > 0 {
		target = fmt.Sprintf("slot%d", f.Who)
	}
	return fmt.Sprintf("%v %v %s for %v n %d", f.At, f.Kind, target, f.For, f.N)
}

// inGroup reports whether a slot is in the first group of Split, OneWay or Bridge.
func (f Fault) inGroup(slot int) bool { return f.N>>slot&1 == 1 }

// field is a field of a Plan, with its name in the text form of the plan. For example, the field LatencyMin has the name latency-min.
type field struct {
	name  string
	value any // pointer to the field
}

var wordStart = regexp.MustCompile(`\B[A-Z]`)

func (p *Plan) fields() (all []field) {
	v := reflect.ValueOf(p).Elem()
	for i := range v.NumField() {
		if name := v.Type().Field(i).Name; name != "Faults" {
			all = append(all, field{strings.ToLower(wordStart.ReplaceAllString(name, "-$0")), v.Field(i).Addr().Interface()})
		}
	}
	return all
}

// String returns the text form that ParsePlan reads.
func (p *Plan) String() string {
	var b strings.Builder
	for _, f := range p.fields() {
		fmt.Fprintf(&b, "%s %v\n", f.name, reflect.ValueOf(f.value).Elem())
	}
	for _, f := range p.Faults {
		fmt.Fprintf(&b, "fault %v\n", f)
	}
	return b.String()
}

// ParsePlan reads the text form of a plan and validates the plan. Each line has a name and a value, or describes a fault. A
// value that is missing in the text is zero. The character # begins a comment.
func ParsePlan(text string) (Plan, error) {
	var p Plan
	fields, given := p.fields(), map[string]bool{}
	lines := bufio.NewScanner(strings.NewReader(text))
	for number := 1; lines.Scan(); number++ {
		line, _, _ := strings.Cut(lines.Text(), "#")
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if name == "" {
			continue
		}
		var err error
		if given[name] && name != "fault" {
			err = fmt.Errorf("%s is given twice", name)
		} else if given[name] = true; name == "fault" {
			var f Fault
			f, err = parseFault(value)
			p.Faults = append(p.Faults, f)
		} else if i := slices.IndexFunc(fields, func(f field) bool { return f.name == name }); i >= 0 {
			if err = set(fields[i].value, strings.TrimSpace(value)); err != nil {
				err = fmt.Errorf("%s %q cannot be read: %w", name, strings.TrimSpace(value), cmp.Or(errors.Unwrap(err), err)) // errors.Unwrap removes the name of the parsing function from the message
			}
		} else {
			err = fmt.Errorf("unknown name %q", name)
		}
		if err != nil {
			return p, fmt.Errorf("sim: plan, line %d: %w", number, err)
		}
	}
	if err := lines.Err(); err != nil {
		return p, fmt.Errorf("sim: plan: %w", err)
	}
	if len(given) == 0 {
		return p, errors.New("sim: the plan is empty")
	}
	return p, p.Validate()
}

func set(to any, text string) (err error) {
	switch v := to.(type) {
	case *uint64:
		*v, err = strconv.ParseUint(text, 10, 64)
	case *int:
		*v, err = strconv.Atoi(text)
	case *bool:
		*v, err = strconv.ParseBool(text)
	case *float64:
		*v, err = strconv.ParseFloat(text, 64)
	case *time.Duration:
		*v, err = time.ParseDuration(text)
	}
	return err
}

func parseFault(text string) (f Fault, err error) {
	words := strings.Fields(text)
	if len(words) != 7 || words[3] != "for" || words[5] != "n" {
		return f, fmt.Errorf("fault %q: want TIME TYPE TARGET for DURATION n NUMBER", text)
	}
	if f.At, err = time.ParseDuration(words[0]); err != nil {
		return f, err
	}
	if f.Kind, err = parseKind(words[1]); err != nil {
		return f, err
	}
	if words[2] != "leader" {
		if f.Who, err = strconv.Atoi(strings.TrimPrefix(words[2], "slot")); err != nil || f.Who < 1 {
			return f, fmt.Errorf("fault %q: the target %q is neither leader nor slot1 to slot16", text, words[2])
		}
	}
	if f.For, err = time.ParseDuration(words[4]); err != nil {
		return f, err
	}
	f.N, err = strconv.ParseUint(words[6], 10, 64)
	return f, err
}

// With values above these limits, a run would take too long.
const (
	numberMax = 1 << 20
	untilMax  = time.Hour
)

// slotsMax is the maximum number of nodes in a run, including nodes that join later. A slot is the position of a node in
// cluster.nodes. A node keeps its slot when its disk, id or address changes.
const slotsMax = 16

// Validate returns an error for the first invalid value.
func (p *Plan) Validate() error {
	bad := func(format string, args ...any) error { return fmt.Errorf("sim: plan: "+format, args...) }
	switch {
	case p.Members < 1 || p.Members > 9:
		return bad("members is %d, but must be from 1 to 9", p.Members)
	case p.Clients < 1 || p.Clients > 64:
		return bad("clients is %d, but must be from 1 to 64", p.Clients)
	case p.Watchers > 64:
		return bad("watchers is %d, but must be at most 64", p.Watchers)
	case p.Keys < 1, p.Ops < 1, p.Value < 16, p.Keys > numberMax, p.Ops > numberMax, p.Value > numberMax:
		return bad("keys is %d, ops is %d and value is %d; keys and ops must be at least 1, value at least 16, and all three at most %d", p.Keys, p.Ops, p.Value, numberMax)
	case p.Tick <= 0, p.Heartbeat < 1, p.Election <= p.Heartbeat:
		return bad("tick is %v, heartbeat is %d and election is %d; tick must be positive, heartbeat at least 1, and election above heartbeat", p.Tick, p.Heartbeat, p.Election)
	case p.LatencyMax < p.LatencyMin, p.SyncMax < p.SyncMin:
		return bad("latency-max must be at least latency-min, and sync-max at least sync-min")
	case p.Patience <= 0, p.Until <= 0, p.Until > untilMax:
		return bad("patience is %v and until is %v; both must be positive, and until at most %v", p.Patience, p.Until, untilMax)
	}
	for _, f := range p.fields() {
		switch v := f.value.(type) {
		case *float64:
			if !(*v >= 0 && *v <= 1) { // this form of the comparison also rejects NaN
				return bad("%s is %v, but must be from 0 to 1", f.name, *v)
			}
		case *int, *time.Duration:
			if reflect.ValueOf(v).Elem().Int() < 0 {
				return bad("%s must not be negative", f.name)
			}
		}
	}
	for _, f := range p.Faults {
		if f.At < 0 || f.For < 0 {
			return bad("fault %v: its time and its duration must not be negative", f)
		}
		if f.Who > slotsMax {
			return bad("fault %v: the target must be at most slot%d", f, slotsMax)
		}
	}
	return nil
}

func (p *Plan) electionTimeout() time.Duration { return p.Tick * time.Duration(p.Election) }

// remembered returns the maximum number of idempotency keys that the store remembers.
func (p *Plan) remembered() int { return cmp.Or(p.Remembered, kv.SessionsMax) }

func (p *Plan) memoryBudget() driver.MemoryBudget {
	b := driver.MemoryBudget{State: int64(p.Memory), DuringSnapshot: int64(p.Memory)}
	if p.CatchUp {
		b.CatchUp = 1 << 40 // no run reaches this
	}
	return b
}
