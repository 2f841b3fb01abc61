package run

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
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// valueSizeMax limits Test.ValueSize.
const valueSizeMax = 1 << 20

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

// clientSystem returns the system that creates the clients.
func (p *run) clientSystem() harness.System {
	if p.ValueSize == 0 {
		return p.System
	}
	if slices.Contains(p.Workload.Functions, workload.Watch) {
		return padded{p.System, min(p.ValueSize, eventSizeMax)}
	}
	if !writesRegisters(p.System, p.Workload) && !slices.Contains(p.Workload.Functions, calls.Update) {
		p.say("values are not padded, because the %s workload does not write registers", p.Workload.Name)
		return p.System
	}
	return padded{p.System, p.ValueSize}
}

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

// unpadLogs removes the padding from the values in Raft logs, so that they are those of the history.
func (p *run) unpadLogs(logs []linearizability.Log) {
	if p.ValueSize == 0 || !writesRegisters(p.System, p.Workload) {
		return
	}
	for _, log := range logs {
		for i, e := range log.Entries {
			if e.Kind == linearizability.Put {
				log.Entries[i].Value = unpad(e.Value, p.ValueSize)
			}
		}
	}
}
