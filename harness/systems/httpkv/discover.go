package httpkv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"

	"raftlab/harness/attempt"
	"raftlab/internal/harness/grpc"
	"raftlab/internal/harness/grpc/guess"
	"raftlab/linearizability"
)

// This file finds the requests of a gRPC store whose description has none. It guesses them from the names in the schema, and proposes
// only those whose effect a trial has seen.

func (s *System) lacksRequests() bool { return s.GRPC != nil && len(s.Requests) == 0 }

// with returns a description with the connection of this one, and with other requests.
func (s *System) with(requests map[linearizability.Kind]string, schema grpc.Schema) *System {
	other := &System{
		Binary: s.Name(), Places: s.Places, GRPC: s.GRPC, Token: s.Token, Headers: s.Headers, StatusPorts: s.StatusPorts, Roles: s.Roles,
		Requests: requests, Replies: s.Replies, Register: s.Register, Paths: Paths{ClientID: s.Paths.ClientID},
	}
	if s.Register == "" {
		other.Register, other.Paths.ClientID = guess.Registration(schema)
	}
	other.ConnectWith(s.DialContext)
	other.origin = s
	return other
}

// guessAt executes an operation with the first request that may fit. Thus init can look for the nodes and their ports before a trial.
func (s *System) guessAt(ctx context.Context, endpoint string, op linearizability.Operation) linearizability.Result {
	schema, err := s.schemaAt(ctx, endpoint)
	if err != nil {
		return attempt.Failed("%v", err)
	}
	lines := guess.Requests(schema, op.Kind)
	if len(lines) == 0 {
		return attempt.Failed("%s: %v", linearizability.NothingSent, s.noGuess(op.Kind, schema))
	}
	return s.with(map[linearizability.Kind]string{op.Kind: lines[0]}, schema).DoAt(ctx, endpoint, op, trialTimeout)
}

func (s *System) noGuess(kind linearizability.Kind, schema grpc.Schema) error {
	var methods []string
	for _, m := range schema {
		methods = append(methods, schema.NameOf(m))
	}
	return misfit{s.wrong(string(kind), "no unary method looks like a %s with a string or bytes for a key, among %s · write the requests under grpc, as in get: %s · put: %s",
		kind, strings.Join(methods, ", "), s.requestForm(linearizability.Get), s.requestForm(linearizability.Put))}
}

// discovery is one search for the requests.
type discovery struct {
	store  *System
	schema grpc.Schema
	found  *trial // of the requests that have shown their effect so far
	lines  Incomplete
}

// discover is the only step of a trial without requests. It returns an *Incomplete if it has found a put and a get.
func (t *trial) discover(ctx context.Context) error {
	d := discovery{store: t.store, lines: Incomplete{store: t.store}}
	var err error
	if d.schema, err = t.schema(ctx); err != nil {
		return err
	}
	if err := d.findPutAndGet(ctx, t); err != nil {
		return err
	}

	for _, kind := range []linearizability.Kind{linearizability.Delete, linearizability.CAS} {
		d.findWrite(ctx, kind)
	}
	if t.store.StatusPath == "" {
		lines, notes := d.found.findStatus(ctx, d.schema)
		d.lines.Lines = append(d.lines.Lines, lines...)
		d.lines.Notes = append(d.lines.Notes, notes...)
	}
	if lines := guess.Membership(d.schema); len(lines) > 0 && len(t.store.Tasks) == 0 {
		d.note("membership is not covered; to test it, complete these lines, and add member and voter: %s", strings.Join(lines, " · "))
	}
	return &d.lines
}

// schema asks the first node that answers.
func (t *trial) schema(ctx context.Context) (schema grpc.Schema, err error) {
	err = t.atAnyNode(ctx, func(ctx context.Context, endpoint string) (err error) {
		schema, err = t.store.schemaAt(ctx, endpoint)
		return err
	})
	return schema, err
}

func (d *discovery) propose(field, value string) {
	if value != "" {
		d.lines.Lines = append(d.lines.Lines, Line{field, []string{value}})
	}
}

func (d *discovery) note(format string, args ...any) {
	d.lines.Notes = append(d.lines.Notes, fmt.Sprintf(format, args...))
}

// findPutAndGet looks for a pair in which the get returns the value of the put. Without one, the cluster may still be electing its leader.
func (d *discovery) findPutAndGet(ctx context.Context, t *trial) error {
	puts := guess.Requests(d.schema, linearizability.Put)
	gets := guess.Requests(d.schema, linearizability.Get)
	if len(puts) == 0 {
		return d.store.noGuess(linearizability.Put, d.schema)
	}
	if len(gets) == 0 {
		return d.store.noGuess(linearizability.Get, d.schema)
	}

	var failure error
	for _, put := range puts {
		for _, get := range gets {
			store := d.store.with(map[linearizability.Kind]string{linearizability.Put: put, linearizability.Get: get}, d.schema)
			pair := store.newTrial(t.cluster)
			err := pair.run(ctx, pair.register, pair.findWriter)
			isShown := pair.hasWriter()
			if isShown && pair.appends(ctx) {
				err = misfit{d.store.wrong("put", "%s appends to the value; write the requests under grpc · %s", put, pair.last)}
			} else if isShown {
				d.found = pair
				d.propose("get", get)
				d.propose("put", put)
				d.propose("register", store.Register)
				d.propose("client-id", store.Paths.ClientID)
				return nil
			}
			if failure == nil || errors.Is(err, ErrNotServed) && !errors.Is(failure, ErrNotServed) {
				failure = err
			}
		}
	}
	return failure
}

// appends reports whether a second put leaves the first value in place. A store may take each operation that it doesn't know for an append.
func (t *trial) appends(ctx context.Context) bool {
	second := t.write(ctx, t.put.node, linearizability.Put, t.put.op.Key, "")
	if !t.tookEffect(ctx, second) {
		return false
	}

	_, value := t.valueIn(*t.last.reply)
	return strings.Contains(value, t.put.op.Value)
}

// findWrite proposes the first delete or cas that passes the steps of a trial at the writer.
func (d *discovery) findWrite(ctx context.Context, kind linearizability.Kind) {
	var failure error
	for _, line := range guess.Requests(d.schema, kind) {
		requests := maps.Clone(d.found.store.Requests)
		requests[kind] = line
		t := d.store.with(requests, d.schema).newTrial(d.found.cluster)
		t.put = d.found.put
		t.isThorough = true

		_, err := t.observe(ctx, t.put.node, false)
		if err == nil {
			d.propose(string(kind), line)
			return
		}
		failure = cmp.Or(failure, err)
	}

	if failure != nil {
		d.note("%s is not covered, because its request didn't show the effect · %v", kind, failure)
	}
}
