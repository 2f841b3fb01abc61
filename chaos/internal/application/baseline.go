package application

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"time"

	"raftlab/chaos/internal/wire/protocol"
	"raftlab/chaos/internal/wire/steps"
)

// BaselineFile is the file in the directory of a run that has the baseline with which the run began.
const BaselineFile = "baseline.json"

// Baseline is what a project does without faults. A service has recovered when its part of the baseline is back.
type Baseline struct {
	// Watched is the age of the oldest copy that the lab has watched without faults. Idle is how long it has watched the project without a
	// load, and Loaded the longest time under the load.
	Watched time.Duration `json:"watched_ns"`
	Idle    time.Duration `json:"idle_ns"`
	Loaded  time.Duration `json:"loaded_ns,omitempty"`
	// Bound is the default time for a recovery, which depends on how long the project takes to start.
	Bound    time.Duration `json:"bound_ns"`
	Jobs     []string      `json:"jobs,omitempty"` // containers that end with success
	Replicas []Usual       `json:"replicas"`
	Steps    steps.Catalog `json:"steps,omitzero"`
}

// Usual is what one container does without faults.
type Usual struct {
	Name  string        `json:"name"`
	Start time.Duration `json:"start_ns"` // from the start of its process until it worked

	NeverHealthy string `json:"never_healthy,omitempty"` // how its health check fails, so that the check does not count
	Ports        []Port `json:"ports,omitempty"`
	Listens      []int  `json:"listens,omitempty"`  // ports that are not published
	Unopened     []int  `json:"unopened,omitempty"` // exposed ports for which the lab has waited in vain

	// Life is the shortest life of its process, if that ends again and again, as with a worker that recycles itself.
	Life time.Duration `json:"life_ns,omitempty"`

	Phrases  Phrases       `json:"phrases,omitempty"`      // of the lines that it logs while all works
	LogEvery time.Duration `json:"log_every_ns,omitempty"` // the longest period of such a line

	Habits []Habit `json:"connections,omitempty"`
	Asks   []Ask   `json:"asks,omitempty"`
}

// Ask is a request that a container sends to a service again and again, or that always stands, as a subscription does.
type Ask struct {
	Server  string        `json:"server"`
	Message string        `json:"message"`
	Every   time.Duration `json:"every_ns"` // the longest time without it
	// ForWork means that it waits for work, or finds none in the idle project. A heartbeat does neither.
	ForWork bool `json:"for_work,omitempty"`
	Waits   bool `json:"waits,omitempty"` // it is a subscription or a blocking read
	// Shape selects one of several requests with this name: see protocol.Ask. Zero stands for all of them.
	Shape   uint32           `json:"shape,omitempty"`
	Command protocol.Command `json:"command,omitzero"`
}

// UnmarshalJSON also reads the baselines of releases that stored only the name.
func (a *Ask) UnmarshalJSON(data []byte) error {
	type plain Ask
	err := json.Unmarshal(data, (*plain)(a))
	if a.Command.Verb == "" {
		a.Command = protocol.CommandOfName(a.Message)
	}
	return err
}

// Ask returns how the container sends a request to a service.
func (u Usual) Ask(server, message string, shape uint32) (Ask, bool) {
	i := slices.IndexFunc(u.Asks, func(a Ask) bool { return a.Server == server && a.Message == message && a.Shape == shape })
	if i < 0 {
		return Ask{Server: server, Message: message, Shape: shape}, false
	}
	return u.Asks[i], true
}

// Habit says how a container uses its connections to one port of a service.
type Habit struct {
	Server string `json:"server"`
	Port   int    `json:"port"`
	Held   bool   `json:"held,omitempty"` // a connection is always open
	// Every is the longest time between two uses, if it uses the connections again and again: for polls, for heartbeats, or on a timer.
	Every time.Duration `json:"every_ns,omitempty"`
	// Standing means that these uses are bytes on a connection that stays open. New connections, such as those of a health check, then do
	// not count. Loaded means that the uses come only under the load.
	Standing bool `json:"standing,omitempty"`
	Loaded   bool `json:"loaded,omitempty"`
}

func (h Habit) String() string { return fmt.Sprintf("%s:%d", h.Server, h.Port) }

// Phrase is the hash of two words that follow each other in a log. A baseline keeps no text of the logs.
type Phrase uint32

// Phrases is a sorted set. In JSON it is one string, because a log may have thousands.
type Phrases []Phrase

// Has reports whether the set contains the phrase.
func (p Phrases) Has(phrase Phrase) bool {
	_, found := slices.BinarySearch(p, phrase)
	return found
}

// HasLine reports whether a line has phrases, and the set contains all of them.
func (p Phrases) HasLine(line string) bool {
	phrases := PhrasesOf(line)
	return len(phrases) > 0 && len(slices.DeleteFunc(phrases, p.Has)) == 0
}

func (p Phrases) MarshalJSON() ([]byte, error) {
	packed, err := binary.Append(nil, binary.BigEndian, []Phrase(p))
	if err != nil {
		return nil, err
	}
	return json.Marshal(packed)
}

func (p *Phrases) UnmarshalJSON(text []byte) error {
	var packed []byte
	if err := json.Unmarshal(text, &packed); err != nil {
		return err
	}

	*p = make(Phrases, len(packed)/binary.Size(Phrase(0)))
	_, err := binary.Decode(packed, binary.BigEndian, []Phrase(*p))
	slices.Sort(*p)
	return err
}

// ReadBaseline reads a file that a run has written.
func ReadBaseline(path string) (*Baseline, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}

	var b Baseline
	if err := json.Unmarshal(text, &b); err != nil || len(b.Replicas) == 0 || b.Bound <= 0 {
		return nil, fmt.Errorf("%s is not the %s of a run or hunt", path, BaselineFile)
	}
	return &b, nil
}

// Of returns what a container usually does.
func (b *Baseline) Of(name string) (Usual, bool) {
	i := slices.IndexFunc(b.Replicas, func(u Usual) bool { return u.Name == name })
	if i < 0 {
		return Usual{Name: name}, false
	}
	return b.Replicas[i], true
}

// Habit returns how the container uses a port of a service.
func (u Usual) Habit(server string, port int) (Habit, bool) {
	i := slices.IndexFunc(u.Habits, func(h Habit) bool { return h.Server == server && h.Port == port })
	if i < 0 {
		return Habit{Server: server, Port: port}, false
	}
	return u.Habits[i], true
}

// Recycles reports whether a process of this container that has ended after such a life is as usual.
func (u Usual) Recycles(life time.Duration) bool { return u.Life > 0 && life >= u.Life/2 }

// Sign identifies a weak sign of a failure: one that a correct service may show too, if it only runs for long enough. The symptom of the
// trouble says which fields count. A weak sign is a finding only if a run of the same length without faults lacks it.
type Sign struct {
	Age    time.Duration `json:"age_ns"`              // of the copy, when the lab gave up
	Loaded time.Duration `json:"loaded_ns,omitempty"` // since the load began

	Phrase Phrase        `json:"phrase,omitempty"`  // Complains
	Server string        `json:"server,omitempty"`  // Disconnected, Stalls, and work
	Ask    string        `json:"ask,omitempty"`     // Stalls; for work, the write
	Shape  uint32        `json:"shape,omitempty"`   // Stalls
	Port   int           `json:"port,omitempty"`    // Disconnected
	Life   time.Duration `json:"life_ns,omitempty"` // Restarts: of its last process
}

// Shows reports whether the project shows the weak sign of a trouble without faults too.
func (b *Baseline) Shows(t Trouble) bool {
	usual, _ := b.Of(t.Container)
	switch t.Symptom {
	case Complains:
		return usual.Phrases.Has(t.Sign.Phrase)
	case Disconnected:
		habit, _ := usual.Habit(t.Sign.Server, t.Sign.Port)
		return habit.Every == 0
	case Stalls:
		_, asks := usual.Ask(t.Sign.Server, t.Sign.Ask, t.Sign.Shape)
		return !asks
	case LosesWork, DoublesWork:
		return !b.Steps.Expects(steps.Kind{Sender: t.Service, Receiver: t.Sign.Server, Message: t.Sign.Ask})
	case Restarts:
		return usual.Recycles(t.Sign.Life)
	}
	return slices.Contains(b.Jobs, t.Container)
}

// Uncontrolled reports whether a trouble is a weak sign, and no copy without faults has become as old as this one, or has had the load
// for as long.
func (r *Record) Uncontrolled(t Trouble) bool {
	if t.Sign == nil || r.Baseline == nil {
		return false
	}
	return r.Baseline.Watched < t.Sign.Age || r.Baseline.Loaded < t.Sign.Loaded
}

// Usual reports whether a trouble is a weak sign that the project shows without faults too.
func (r *Record) Usual(t Trouble) bool {
	return t.Sign != nil && r.Baseline != nil && r.Baseline.Shows(t)
}

// ControlAge returns for how long a copy must run without faults to decide this run. It is zero if the run has not failed, or has failed
// by more than weak signs.
func (r *Record) ControlAge() (age time.Duration) {
	if slices.ContainsFunc(r.Invariants, func(i Invariant) bool { return i.Output != "" }) {
		return 0
	}
	for _, t := range r.Troubles() {
		if !r.Uncontrolled(t) {
			return 0
		}
		age = max(age, t.Sign.Age)
	}
	return age
}

// AllUsual reports whether the project shows all troubles of this run without faults too.
func (r *Record) AllUsual() bool {
	return !slices.ContainsFunc(r.Troubles(), func(t Trouble) bool { return !r.Usual(t) })
}
