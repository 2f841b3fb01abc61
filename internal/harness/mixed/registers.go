package mixed

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptrace"
	"strings"
	"time"

	"raftlab/harness/attempt"
	"raftlab/linearizability"
	raftd "raftlab/node/client"
)

// This file executes the operations on registers. The history has their values without the padding.

const (
	smallSize = 1500               // a dozen such values exceed the size from which a reply waits for memory
	longTTL   = 7 * 24 * time.Hour // no register expires
)

// pad repeats a value up to a size, so that each part of the result shows its write.
func pad(value string, size int) []byte {
	return []byte(strings.Repeat(value+"_", max(1, size/(len(value)+1))))
}

// unpad returns the value of a padded one. For damaged data, it returns a value that nobody wrote.
func unpad(data string, size int) string {
	value, _, _ := strings.Cut(data, "_")
	if data != string(pad(value, size)) {
		return fmt.Sprintf("%.40s (damaged, %d bytes)", value, len(data))
	}
	return value
}

// sizeOf returns the size to which the values of a register are padded.
func (a Application) sizeOf(key string) int {
	if strings.HasPrefix(key, largePrefix) {
		return int(a.deployment.ValueSize)
	}
	return smallSize
}

// sendOnce executes an operation with plain HTTP. Unless it is a final read, it gives up after a second on a fast machine.
func (c client) sendOnce(ctx context.Context, op linearizability.Operation) linearizability.Result {
	if op.Phase != linearizability.FinalReads {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, 997*time.Millisecond+4*c.application.deployment.Hardware.SyncTime)
		defer cancel()
	}

	result := c.plain.Do(ctx, op)
	if result.Got != nil && strings.HasPrefix(op.Key, smallPrefix) {
		result.Got = new(unpad(*result.Got, smallSize))
	}
	return result
}

// onRegister executes an operation with a Go client.
func (p *programs) onRegister(ctx context.Context, op linearizability.Operation) linearizability.Result {
	c, isPinned := p.programOf(op)
	call := registerCall{client: c, op: op, size: p.sizeOf(op.Key)}
	isLarge := strings.HasPrefix(op.Key, largePrefix)
	switch {
	case isLarge && op.Kind == linearizability.Put:
		if err := p.awaitRoom(ctx, call.size); err != nil {
			return provoked(attempt.Failed("%v", err), "it paces its large values")
		}
	case !isLarge && !isPinned && op.Kind == linearizability.Get && op.ID%4 > 0:
		call.limit = p.promptly()
	}

	// A merged Get has no request of its own. It goes where the latest one went.
	var asked string
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) {
		asked = got.Conn.(*connection).address
		if !isPinned {
			p.lastAsked.Store(asked)
		}
	}})
	err := call.execute(ctx)

	result := callers.resultOf(err)
	result.Marks.AnyNode = err != nil && !isPinned
	result.Got = call.got
	result.Swapped = call.swapped
	if asked == "" && !isPinned {
		asked, _ = p.lastAsked.Load().(string)
	}
	result.ServedBy = asked

	switch raftd.OutcomeOf(err) {
	case raftd.OK:
		result.Outcome = linearizability.OK
	case raftd.Failed:
		result.Outcome = linearizability.Failed
	}
	return result
}

// registerCall is one operation on a register.
type registerCall struct {
	client *raftd.Client
	op     linearizability.Operation
	size   int           // of a padded value
	limit  time.Duration // of a get; zero if it is patient

	got     *string
	swapped bool
}

func (c *registerCall) execute(ctx context.Context) error {
	switch c.op.Kind {
	case linearizability.Put:
		return c.put(ctx)
	case linearizability.CAS:
		return c.swap(ctx)
	case linearizability.Delete:
		_, err := c.client.Delete(ctx, c.op.Key)
		return err
	}

	var err error
	c.got, _, err = c.get(ctx)
	return err
}

// put gives every other value a TTL.
func (c *registerCall) put(ctx context.Context, conditions ...raftd.Condition) error {
	value := raftd.Value{Data: pad(c.op.Value, c.size), ContentType: "text/plain", TTL: time.Duration(c.op.ID%2) * longTTL}
	_, err := c.client.Put(ctx, c.op.Key, value, conditions...)
	return err
}

// get returns nil for a missing key. It enforces its limit without a deadline, because the client merges only calls with similar ones.
func (c *registerCall) get(ctx context.Context) (*string, raftd.Version, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if c.limit > 0 {
		defer time.AfterFunc(c.limit, func() { cancel(errTooSlow) }).Stop()
	}

	v, err := c.client.Get(ctx, c.op.Key)
	switch {
	case errors.Is(err, raftd.ErrNotFound):
		return nil, 0, nil
	case err != nil && context.Cause(ctx) == errTooSlow:
		return nil, 0, fmt.Errorf("%w, which is %v for a small value: %w", errTooSlow, c.limit.Round(time.Millisecond), err)
	case err != nil:
		return nil, 0, err
	case (v.TTL == 0) != (v.ExpiresIn == 0):
		return nil, 0, violation(fmt.Sprintf("a Get mixes two states: the TTL is %v, but the key expires in %v", v.TTL, v.ExpiresIn))
	}
	return new(unpad(string(v.Data), c.size)), v.Version, nil
}

// swap writes if the version is still that of the expected value. No value is written twice, so another version has another value.
func (c *registerCall) swap(ctx context.Context) error {
	found, version, err := c.get(ctx)
	if found == nil || *found != c.op.Expect {
		return err
	}

	err = c.put(ctx, raftd.IfVersion(version))
	if errors.Is(err, raftd.ErrCondition) {
		return nil
	}
	c.swapped = raftd.OutcomeOf(err) == raftd.OK
	return err
}
