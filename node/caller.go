package node

import (
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"raftlab/node/internal/driver"
	"raftlab/raft"
)

// A node can hang while a command is on its way to the log: the process is suspended, or the machine is. A proxy in front of the
// nodes then sends the command to another node, and the client goes on with newer writes. If the first copy entered the log after
// that, it would replace them. The leader therefore asks whether the caller still waits, right before a command enters its log. No
// other command can enter the log in between, because one goroutine does both.
//
// For a command from a follower, the leader cannot see the caller. The follower looks, and sends the time until which the leader may
// rely on this look. The clocks of two machines can differ, so the follower expresses this time on the leader's clock; see leaderClock.

type callerKey struct{}

// WithCaller returns a context for Propose, ChangeMembership and Transfer. The function `left` returns how much longer the caller will
// wait, or zero if the caller has gone. The node calls `left` once or more, from any goroutine, and each call delays other commands.
// Without WithCaller, the node only knows whether the context has ended.
func WithCaller(ctx context.Context, left func() time.Duration) context.Context {
	return context.WithValue(ctx, callerKey{}, left)
}

// waits returns the function of WithCaller, or a function that looks at the context.
func waits(ctx context.Context) func() time.Duration {
	if left, ok := ctx.Value(callerKey{}).(func() time.Duration); ok {
		return left
	}
	return func() time.Duration {
		deadline, ok := ctx.Deadline()
		switch {
		case ctx.Err() != nil:
			return 0
		case ok:
			return time.Until(deadline) // after a suspension, the time can be over before the context has ended
		}
		return patienceMax
	}
}

const (
	// patienceMin is how long the leader may rely on the follower's look at the caller. A proxy must wait longer before it repeats a
	// request.
	patienceMin = 500 * time.Millisecond
	patienceMax = time.Minute
	// linkBytesPerSecond is the speed that a follower expects of a link when it sends a large command for the first time.
	linkBytesPerSecond = 1 << 20
	// clockAgeMax limits the effect of clocks that run at different speeds: 500 ppm are 30 ms in this time.
	clockAgeMax = time.Minute
)

// timer is the clock of a node for forwarded requests. It begins at a random number, so that a follower cannot mistake it for the clock
// of the process that ran before a restart.
type timer struct {
	began time.Time
	first uint64
}

func newTimer() timer { return timer{time.Now(), rand.Uint64()} }

func (t *timer) now() uint64 { return t.first + uint64(time.Since(t.began)) }

// left returns how long it takes until this clock shows the time `until`, or zero if this time is over. A time that is further away than
// patienceMax comes from the timer of another process, and counts as over.
func (t *timer) left(until uint64) time.Duration {
	if left := until - t.now(); left <= uint64(patienceMax) {
		return time.Duration(left)
	}
	return 0
}

// leaderClock is what a follower knows about the timer of a leader. The leader has read its timer before the follower received the
// answer, so the leader's clock shows at least `reads` at the time `at`. A deadline that is computed from `reads` is therefore never too
// late, and time that a request or the answer spent on the way only brings it forward.
type leaderClock struct {
	leader raft.ID
	reads  uint64
	at     time.Time
}

func (c *leaderClock) until(t time.Time) uint64 { return c.reads + uint64(t.Sub(c.at)) }

// leaderClocks holds the clock of the latest leader.
type leaderClocks struct{ latest atomic.Pointer[leaderClock] }

// get returns the clock of the leader, and asks the leader if the follower does not know it or has read it long ago.
func (c *leaderClocks) get(ctx context.Context, to Requester, leader raft.ID) (*leaderClock, error) {
	if known := c.latest.Load(); known != nil && known.leader == leader && time.Since(known.at) < clockAgeMax {
		return known, nil
	}
	reply, _, err := to.Request(ctx, leader, []byte{byte(requestClock)})
	if err != nil {
		return nil, err
	}
	if len(reply) != replyHead+8 || reply[0] != 0 {
		return nil, errors.New("the leader did not report its clock")
	}
	clock := &leaderClock{leader: leader, reads: binary.BigEndian.Uint64(reply[replyHead:]), at: time.Now()}
	c.latest.Store(clock)
	return clock, nil
}

func (c *leaderClocks) forget() { c.latest.Store(nil) }

// unlessAbandoned returns a function that calls f, or answers ErrAbandoned if the caller no longer waits.
func unlessAbandoned[T any](left func() time.Duration, f func(*driver.Driver, func(T, error))) func(*driver.Driver, func(T, error)) {
	return func(d *driver.Driver, answer func(T, error)) {
		if left != nil && left() <= 0 {
			var none T
			answer(none, ErrAbandoned)
			return
		}
		f(d, answer)
	}
}
