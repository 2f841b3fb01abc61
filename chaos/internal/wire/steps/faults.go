package steps

import (
	"time"

	"raftlab/internal/sets"
)

// Fault is what happens at a step.
type Fault string

const (
	Reset        Fault = "reset"
	Close        Fault = "close"
	Truncate     Fault = "truncate"
	Late         Fault = "late"
	KillReceiver Fault = "kill-receiver"
	KillSender   Fault = "kill-sender"
	PauseSender  Fault = "pause-sender"
	Never        Fault = "never"
	Twice        Fault = "twice"
	Mute         Fault = "mute"
)

// Type has all that the lab knows about a Fault. Schedules, the list of a hunt, the diagrams and the manual read it.
type Type struct {
	Fault Fault
	Name  string // in the list of a hunt, in --faults and in --not-promised
	What  string // for the manual
	// Sentence completes one that ends with "if". It may have MESSAGE, SENDER and RECEIVER.
	Sentence string
	// Promise is the type of the fault by the clock that needs the same promise of the application, if there is one.
	Promise string

	Victim End           // whose process it stops
	Kills  bool          // the victim
	Loses  bool          // the message
	Within time.Duration // how long it waits at most, unless the strike says otherwise; zero if it does not wait

	// Repeats means that one Act strikes up to Strike.Times messages. Other faults strike once in each of so many requests.
	Repeats bool

	// Fair reports whether a correct application can bear it at a step. Only a schedule that names the step strikes elsewhere.
	// Nil allows each step.
	Fair func(Site) bool
	// Fits reports whether it can show anything at a step that other faults do not. Nil fits each step.
	Fits func(Site) bool
	// Act decides the fate of the message.
	Act func(Moment) error
}

// End is the sender or the receiver of a message. The zero value is neither.
type End int

const (
	Sender End = iota + 1
	Receiver
)

// Of returns one of two names, or an empty string.
func (e End) Of(sender, receiver string) string { return []string{"", sender, receiver}[e] }

// Site is a step with what the lab knows about its ends. See application.IsStore.
type Site struct {
	Listed
	FromStore, ToStore     bool
	FromOutside, ToOutside bool
	FromDatabase           bool // see Catalog.IsDatabase
	OneAtATime             bool // the executions of the load may share their data
}

// Moment is a trial whose message has just come. Package tap implements it.
type Moment interface {
	Reset() error
	Close() error
	Truncate() error
	Delay() error
	Withhold() error
	Repeat() error
	Mute() error
	Pause() error
	Kill() error
	Refuse() error
}

// A late message and a pause end after Brief, unless the strike says otherwise. Long outlasts the usual timeouts of 30 and 60 s.
const (
	Brief = 5 * time.Second
	Long  = 65 * time.Second
)

// Types has all faults at steps, the cheapest first.
var Types = []Type{
	{
		Fault:    Reset,
		Name:     "step-reset",
		What:     "the message is lost, and both ends get a reset",
		Sentence: "MESSAGE from SENDER to RECEIVER is lost with a reset",
		Promise:  "reset",
		Loses:    true,
		Act:      Moment.Reset,
	},
	{
		Fault:    Close, // some clients repeat a request only then
		Name:     "step-close",
		What:     "the message is lost, and the connection closes",
		Sentence: "MESSAGE from SENDER to RECEIVER is lost, and the connection closes",
		Promise:  "reset",
		Loses:    true,
		Act:      Moment.Close,
	},
	{
		Fault:    Late,
		Name:     "step-late",
		What:     "the message arrives just after a caller has given up, or after 5 s",
		Sentence: "MESSAGE from SENDER to RECEIVER arrives late",
		Promise:  "delay",
		Within:   Brief,
		Act:      Moment.Delay,
	},
	refuse,
	{
		Fault:    Truncate,
		Name:     "step-truncate",
		What:     "a Redis, PostgreSQL or MySQL reply is truncated, and the connection closes; a hunt truncates five replies, each at a later offset",
		Sentence: "MESSAGE from SENDER to RECEIVER is truncated, and the connection closes",
		Promise:  "reset",
		Loses:    true,
		// A reply of HTTP or of an unknown protocol may end with its connection, and then no client can tell a part from the whole.
		Fair: func(s Site) bool { return s.FromDatabase && !s.Opaque && s.Receiver != Load },
		Act:  Moment.Truncate,
	},
	{
		Fault:    KillReceiver,
		Name:     "step-kill-receiver",
		What:     "the receiver is killed before its next message",
		Sentence: "RECEIVER is killed after receiving MESSAGE from SENDER",
		Promise:  "crash",
		Victim:   Receiver,
		Kills:    true,
		Fits:     func(s Site) bool { return s.Durable || !s.ToStore }, // elsewhere, the death of a store is like its kill by the clock
		Act:      Moment.Kill,
	},
	{
		Fault:    KillSender,
		Name:     "step-kill-sender",
		What:     "the sender is killed after sending the message",
		Sentence: "SENDER is killed after sending MESSAGE to RECEIVER",
		Promise:  "crash",
		Victim:   Sender,
		Kills:    true,
		Fits:     func(s Site) bool { return s.Durable || !s.FromStore },
		Act:      Moment.Kill,
	},
	{
		Fault:    PauseSender,
		Name:     "step-pause-sender",
		What:     "the sender is paused until a caller has given up, or for 5 s",
		Sentence: "SENDER is paused after sending MESSAGE to RECEIVER",
		Promise:  "pause",
		Victim:   Sender,
		Within:   Brief,
		Fits:     func(s Site) bool { return !s.FromStore }, // the pause of a store is like a late reply
		Act:      Moment.Pause,
	},
	{
		Fault:    Twice,
		Name:     "twice",
		What:     "the load runs again with the same id: after the first request, or while that waits at a write",
		Sentence: "the same request is repeated while MESSAGE from SENDER to RECEIVER is in flight",
		Fits:     func(s Site) bool { return s.Durable || s.Opaque || s.Sender == Load },
		Fair:     func(s Site) bool { return !s.InBackground() && !s.Reply && (s.Sender == Load || !s.OneAtATime) },
		Act:      Moment.Repeat,
	},
	{
		Fault:    Mute,
		Name:     "mute",
		What:     "the connection, and the next new one, are silent until the client gives up; after 6 min, until the verdict",
		Sentence: "the connection falls silent at MESSAGE from SENDER to RECEIVER",
		Promise:  "partition",
		Loses:    true,
		Within:   6 * time.Minute, // nats.go gives up at its third ping (DefaultPingInterval, DefaultMaxPingOut)
		// A request stays without an acknowledgement, so TCP_USER_TIMEOUT counts as a timeout. libpq has no other one for a query (pqWait).
		Fair: func(s Site) bool {
			return !s.Reply && s.Sender != Load && s.Receiver != Load && !s.FromStore && !s.FromOutside
		},
		Act: Moment.Mute,
	},
	{
		Fault:    Never,
		Name:     "step-never",
		What:     "the message is lost, and the connection is reset after at most 65 s",
		Sentence: "MESSAGE from SENDER to RECEIVER never arrives",
		Promise:  "partition",
		Loses:    true,
		Within:   Long,
		// A caller waits in the same way for a request that never arrives, and for its reply.
		Fits: func(s Site) bool { return (s.Reply || s.Durable) && s.Receiver != Load },
		Act:  Moment.Withhold,
	},
}

// Faults returns those of Types.
func Faults() (all []Fault) {
	for _, t := range Types {
		all = append(all, t.Fault)
	}
	return all
}

// Type returns the zero value for an unknown fault.
func (f Fault) Type() Type {
	found, _ := sets.Find(Types, func(t Type) bool { return t.Fault == f })
	return found
}

// IsFairAt reports whether the lab may choose this step for the fault.
func (f Fault) IsFairAt(s Site) bool {
	t := f.Type()
	return t.Victim.Of(s.Sender, s.Receiver) != Load && (t.Fair == nil || t.Fair(s))
}
