// Package padding makes the clients of a run write large values, while the history keeps short ones. Large values fill logs, snapshots and
// buffers sooner.
//
//	system, ok := padding.Wrap(system, workload, 4096)
//
// A client of this system turns "c1-1" into "c1-1_" and 4,091 letters, and removes them from what it reads. A damaged padding becomes a
// value that nobody wrote, so the checkers find it as a wrong read. The keys of an adapter's trial have no padding. The package has no state.
package padding

import (
	"context"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"strings"
	"unicode"

	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// SizeMax is the largest size of a padded value.
const SizeMax = 1 << 20

// eventSizeMax limits the values of the workload watch, because one answer of a client can have thousands of them.
const eventSizeMax = 1 << 10

// padded is a system whose clients write large values, and return them without the padding.
type padded struct {
	harness.System
	size int
}

func (s padded) Unwrap() harness.System        { return s.System }
func (s padded) Kinds() []linearizability.Kind { return harness.Kinds(s.System) }
func (s padded) Sessions() bool                { return harness.HasSessions(s.System) }

func (s padded) KindsOf(workload string) []linearizability.Kind {
	return harness.KindsOf(s.System, workload)
}

func (s padded) Dial(node string, endpoint func(context.Context) (string, error)) (harness.Client, error) {
	c, err := s.System.Dial(node, endpoint)
	return paddedClient{c, s.size}, err
}

// writesRegisters reports whether the clients send only operations on registers. Other functions may compute with their values.
func writesRegisters(s harness.System, w workload.Workload) bool {
	foreign := func(f linearizability.Kind) bool { return !slices.Contains(workload.Registers.Functions, f) }
	return !slices.ContainsFunc(w.Functions, foreign) || loadgen.Emulates(s, w)
}

// Wrap returns a system whose clients pad their values to a size. If the size is zero, or the workload has no values to pad, it returns
// the system itself and false.
func Wrap(s harness.System, w workload.Workload, size int) (_ harness.System, isPadded bool) {
	switch {
	case size == 0:
	case slices.Contains(w.Functions, workload.Watch):
		return padded{s, min(size, eventSizeMax)}, true
	case writesRegisters(s, w) || slices.Contains(w.Functions, calls.Update):
		return padded{s, size}, true
	}
	return s, false
}

// paddedClient is a client of a padded system.
type paddedClient struct {
	harness.Client
	size int
}

func (c paddedClient) Do(ctx context.Context, op linearizability.Operation) linearizability.Result {
	if op.Kind == workload.Change || op.Kind == workload.ChangeMany || op.Kind == workload.Watch {
		return c.onFeed(ctx, op)
	}
	if op.Kind == calls.Update || op.Kind == calls.Query || op.Kind == calls.QueryStale {
		return c.onTree(ctx, op)
	}

	if !hasPadding(op.Key) {
		return c.Client.Do(ctx, op)
	}

	if op.Kind == linearizability.Put || op.Kind == linearizability.CAS {
		op.Value = pad(op.Value, c.size)
	}
	if op.Kind == linearizability.CAS {
		op.Expect = pad(op.Expect, c.size)
	}

	result := c.Client.Do(ctx, op)
	if result.Got != nil {
		got := unpad(*result.Got, c.size)
		result.Got = &got
	}
	return result
}

// hasPadding reports whether the values of a register are padded. An adapter writes the keys of its trial without these clients, but the
// final reads fetch them through these clients, which would take a plain value for a damaged one.
func hasPadding(key string) bool { return !strings.HasPrefix(key, control.TrialKeyPrefix) }

// onFeed executes an operation of the workload watch. Large events fill the buffers of a slow reader sooner.
func (c paddedClient) onFeed(ctx context.Context, op linearizability.Operation) linearizability.Result {
	convert := func(changes calls.Changes, to func(string, int) string) {
		for _, value := range changes {
			if value != nil {
				*value = to(*value, c.size)
			}
		}
	}

	if changes, err := calls.Parse[calls.Changes](op.Value); op.Kind != workload.Watch && err == nil {
		convert(changes, pad)
		op.Value = calls.Text(changes)
	}

	result := c.Client.Do(ctx, op)
	if op.Kind != workload.Watch || result.Got == nil {
		return result
	}

	messages, err := calls.Parse[[]calls.Message](*result.Got)
	if err != nil {
		return result // the checker reports it
	}
	for _, m := range messages {
		convert(m.Changes, unpad)
		for key, value := range m.State {
			m.State[key] = unpad(value, c.size)
		}
	}
	result.Got = linearizability.Value(calls.Text(messages))
	return result
}

// onTree executes an operation of the workload trees. It leaves counters and locks as they are, because the store reads their values.
func (c paddedClient) onTree(ctx context.Context, op linearizability.Operation) linearizability.Result {
	convert := func(value string, to func(string, int) string) string {
		if value == "" || !unicode.IsLetter(rune(value[0])) {
			return value
		}
		return to(value, c.size)
	}

	if request, err := calls.ParseTreeRequest(op.Value); err == nil {
		for i, condition := range request.If {
			request.If[i].Value = convert(condition.Value, pad)
		}
		for _, steps := range [][]calls.Step{request.Then, request.Else} {
			for i, step := range steps {
				steps[i].Value = convert(step.Value, pad)
			}
		}
		op.Value = calls.Text(request)
	}

	result := c.Client.Do(ctx, op)
	if result.Got == nil {
		return result
	}
	reply, err := calls.Parse[calls.TreeReply](*result.Got)
	if err != nil {
		return result // the checker reports it
	}

	for _, step := range reply.Results {
		for name, item := range step.Keys {
			item.Value = convert(item.Value, unpad)
			step.Keys[name] = item
		}
	}
	result.Got = linearizability.Value(calls.Text(reply))
	return result
}

// pad appends an underscore and letters. The letters depend on the value, so that a mix of two values shows, and compress badly.
func pad(value string, size int) string {
	const letters = "abcdefghijklmnopqrstuvwxyz234567"
	h := fnv.New64a()
	h.Write([]byte(value))
	random := rand.NewPCG(h.Sum64(), 0)

	text := append(append(make([]byte, 0, size), value...), '_')
	for len(text) < size {
		bits := random.Uint64() // enough for 12 letters
		for range min(12, size-len(text)) {
			text = append(text, letters[bits&31])
			bits >>= 5
		}
	}
	return string(text)
}

// unpad is the inverse of pad. For a damaged text it returns a short value that no client has written, so that the checkers find a wrong read.
func unpad(text string, size int) string {
	if end := strings.LastIndexByte(text, '_'); end >= 0 && pad(text[:end], size) == text {
		return text[:end]
	}
	return fmt.Sprintf("damaged(%d bytes that begin with %+.24q)", len(text), text)
}

// Strip removes the padding from the values in Raft logs, so that they are those of the history.
func Strip(logs []linearizability.Log, s harness.System, w workload.Workload, size int) {
	if size == 0 || !writesRegisters(s, w) {
		return
	}
	for _, log := range logs {
		for i, e := range log.Entries {
			if e.Kind == linearizability.Put && hasPadding(e.Key) {
				log.Entries[i].Value = unpad(e.Value, size)
			}
		}
	}
}
