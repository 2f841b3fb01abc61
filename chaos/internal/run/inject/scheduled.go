package inject

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/schedule"
)

const (
	// A fault that is planned to be shorter than briefBelow is brief: see fault.Record.Brief.
	briefBelow = time.Second
	// Faults that are planned less than burstGap apart are a burst, in which the lab does not wait for the nodes to recover.
	burstGap = application.Together
)

// Scheduled is one line of the schedule on its way through a run. Its own goroutine closes the three channels in their order, whether the
// fault is injected or not. Other goroutines read the fields below a channel only after it is closed.
type Scheduled struct {
	fault.Injection
	Event         schedule.Event
	before, after []*Scheduled // the other lines of the schedule

	due         atomic.Bool // the trigger has fired
	obstructed  atomic.Bool // the fault cannot begin until a fault in force ends
	untriggered string      // says that the fault began without its event, or is empty

	begun chan struct{} // closed when the injection begins
	began moment
	hit   []string // the targets

	effective   chan struct{} // closed when the fault has taken effect, or has failed to
	effectiveAt time.Time

	done      chan struct{} // closed when the fault is healed
	ended     time.Time
	restarted bool // the fault has started a process again; already set when the fault becomes a past one
}

// NewScheduled returns a fault that has not begun.
func NewScheduled(event schedule.Event, injection fault.Injection) *Scheduled {
	return &Scheduled{Injection: injection, Event: event, begun: make(chan struct{}), effective: make(chan struct{}), done: make(chan struct{})}
}

// moment is the state of a run from which triggers with `when` count.
type moment struct {
	at       time.Time
	term     uint64        // the highest term
	recorded time.Duration // `at` on the clock of the history
	past     int           // number of faults that have ended
}

func (in *Injector) moment() moment {
	return moment{time.Now(), in.Observer.Term(), in.Observer.Now(), len(in.Faults.Past())}
}

// begin closes t.begun at its first call.
func (t *Scheduled) begin(now moment) {
	if !isClosed(t.begun) {
		t.began = now
		t.hit = t.Nodes
		close(t.begun)
	}
}

// takeEffect closes t.effective at its first call.
func (t *Scheduled) takeEffect() {
	if !isClosed(t.effective) {
		t.effectiveAt = time.Now()
		close(t.effective)
	}
}

// Impact says which nodes and links this kind of fault stops.
func (t *Scheduled) Impact() fault.Impact { return t.Fault.Kind.Type().Impact }

// RestartedBeforeMore reports whether the heal has started a process again, and the schedule has further lines.
func (t *Scheduled) RestartedBeforeMore() bool { return t.restarted && len(t.after) > 0 }

// others returns the other lines of the schedule.
func (t *Scheduled) others() []*Scheduled { return slices.Concat(t.before, t.after) }

// inside reports whether t is planned to begin while `outer` is in force. Two faults with the same time are inside each other.
func (t *Scheduled) inside(outer *Scheduled) bool {
	timed := t.Event.When.On == schedule.AtTime && outer.Event.When.On == schedule.AtTime
	offset := t.Event.When.Time - outer.Event.When.Time
	return t != outer && timed && offset >= 0 && offset < outer.Event.For
}

// soonAfter reports whether t is planned to begin less than burstGap after a point in the fault `other`. `moment` is the offset of that
// point from the planned start of `other`.
func (t *Scheduled) soonAfter(other *Scheduled, moment time.Duration) bool {
	gap := t.Event.When.Time - other.Event.When.Time - moment
	return t.Event.When.On == schedule.AtTime && other.Event.When.On == schedule.AtTime && gap >= 0 && gap < burstGap
}

// prompt reports whether t depends on exact timing, such as just after a heal. It then begins on time, even if the cluster has no leader.
func (t *Scheduled) prompt() bool {
	when := t.Event.When
	return afterHeal(when) || when.On == schedule.WhenSnapshot || when.Within > 0 ||
		slices.ContainsFunc(t.before, func(o *Scheduled) bool { return t.soonAfter(o, 0) || t.soonAfter(o, o.Event.For) })
}

// awaited reports whether a later fault must strike just after the heal of t.
func (t *Scheduled) awaited() bool {
	return slices.ContainsFunc(t.after, func(next *Scheduled) bool {
		waits := afterHeal(next.Event.When) && isClosed(next.before[len(next.before)-1].begun)
		return !isClosed(next.begun) && (waits || next.soonAfter(t, t.Event.For))
	})
}

// plannedEarlier returns the later lines of the schedule that have an earlier time than t. It returns none if a later line needs the
// targets of the line before it, because that line and t could then wait for each other.
func (t *Scheduled) plannedEarlier() (earlier []*Scheduled) {
	for _, other := range t.after {
		if other.Event.Fault.Target.NeedsPrevious() {
			return nil
		}
		if other.Event.When.Time < t.Event.When.Time {
			earlier = append(earlier, other)
		}
	}
	return earlier
}

// previousNodes waits until the previous fault has its targets, and returns them.
func (t *Scheduled) previousNodes(ctx context.Context) []string {
	for _, other := range slices.Backward(t.before) {
		if other.Event.Fault.Kind != fault.Idle && closed(ctx, other.begun) && len(other.hit) > 0 {
			return other.hit
		}
	}
	return nil
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// closed waits until a channel is closed. It returns false if ctx ends first.
func closed(ctx context.Context, c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	case <-ctx.Done():
		return false
	}
}
