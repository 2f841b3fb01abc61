package httpkv

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"raftlab/linearizability"
)

// This file is the part of a trial that takes a key through its life at the writer, and learns what the replies mean.

// observation is a reply whose true meaning the trial knows, because it has read the key before and after.
type observation struct {
	exchange
	means      meaning
	situation  string // such as "a delete of a key that does not exist"
	isOptional bool   // an unknown outcome would do no harm
}

func (t *trial) fits(o observation) bool {
	operation := string(o.op.Kind)
	m := t.meaningOf(o.exchange)
	return m == o.means || operation != "get" && m.in(operation) == o.means.in(operation)
}

// tryWriter learns an item for each reply that has none. That takes two more keys, which show what varies in the replies.
func (t *trial) tryWriter(ctx context.Context) (err error) {
	t.observed, err = t.observe(ctx, t.isThorough)
	if err != nil {
		return err
	}
	t.absent = t.observed[0].exchange
	needsItem := func(o observation) bool { return !t.fits(o) && (t.isThorough || !o.isOptional) }
	if !slices.ContainsFunc(t.observed, needsItem) {
		return t.doubts.raised()
	}

	t.observed, err = t.observe(ctx, true)
	if err != nil {
		return err
	}
	second, err := t.observe(ctx, true)
	if err != nil {
		return err
	}
	others := slices.Clone(t.puts)
	for _, node := range t.nodes {
		others = append(others, t.get(ctx, node, t.put.op.Key))
	}

	for i, o := range t.observed {
		if !needsItem(o) {
			continue
		}
		if err := t.learnFrom(o, second[i], others); err != nil {
			return err
		}
	}
	return nil
}

// observe returns the same situations in the same order each time. A run overwrites no key before its history begins, because no
// checker would see a stale read.
func (t *trial) observe(ctx context.Context, overwrites bool) (seen []observation, err error) {
	node := t.put.node
	key := t.newKey()
	has := func(kind linearizability.Kind) bool { return slices.Contains(t.store.Kinds(), kind) }
	failed := func(write exchange, format string) ([]observation, error) {
		if t.mayLackLeader(write) || t.mayLackLeader(t.last) {
			return nil, notServed(write)
		}
		t.noteLoss(write, t.last)
		return nil, t.store.wrong(string(write.op.Kind), format+", so either this request is wrong or the store has a bug · %s · %s", write, t.last)
	}

	seen = append(seen, observation{exchange: t.get(ctx, node, key), means: missing, situation: "a get of a key that does not exist"})
	situations := []string{"a put of a new key"}
	if overwrites {
		situations = append(situations, "a put of a key that exists")
	}
	var put exchange
	for _, situation := range situations {
		put = t.write(ctx, node, linearizability.Put, key, "")
		if !t.tookEffect(ctx, put) {
			return failed(put, "a get does not return its value")
		}
		seen = append(seen, observation{exchange: put, means: confirmed, situation: situation})
	}

	value := put.op.Value
	if has(linearizability.CAS) {
		swap := t.write(ctx, node, linearizability.CAS, key, value)
		if !t.tookEffect(ctx, swap) {
			return failed(swap, "it does not swap the expected value")
		}
		refused := t.write(ctx, node, linearizability.CAS, key, value)
		if !t.tookEffect(ctx, swap) {
			return failed(refused, "it changes a key that has another value")
		}
		value = swap.op.Value
		seen = append(seen, observation{exchange: swap, means: confirmed, situation: "a cas that swaps"},
			observation{exchange: refused, means: mismatch, situation: "a cas that expects another value"})
	}

	if has(linearizability.Delete) {
		deletion := t.write(ctx, node, linearizability.Delete, key, "")
		var read exchange
		isGone := func() bool {
			read = t.get(ctx, node, key)
			return t.meaningOf(read) == missing || !read.contains(value) && !t.mayLackLeader(read)
		}
		if !eventually(ctx, isGone) {
			return failed(deletion, "a get still returns the value")
		}
		needless := t.write(ctx, node, linearizability.Delete, key, "")
		seen = append(seen, observation{exchange: deletion, means: confirmed, situation: "a delete of a key that exists"},
			observation{exchange: read, means: missing, situation: "a get of a deleted key"},
			observation{needless, confirmed, "a delete of a key that does not exist", true})
	}

	if has(linearizability.CAS) && !t.store.usesETags() {
		refused := t.write(ctx, node, linearizability.CAS, t.newKey(), value)
		if t.get(ctx, node, refused.op.Key).contains(refused.op.Value) {
			return failed(refused, "it writes a key that does not exist")
		}
		seen = append(seen, observation{refused, mismatch, "a cas of a key that does not exist", true})
	}

	// A refusal has no effect either, so only a leader's reply can show what "no effect" looks like.
	for _, o := range seen {
		if o.reply == nil || o.means != confirmed && t.mayLackLeader(o.exchange) && t.meaningOf(o.exchange) == undeclared {
			return nil, notServed(o.exchange)
		}
	}
	return seen, nil
}

// learnFrom learns an item from two replies to the same situation, or returns an error with the line to complete. `others` has a put
// and a get of a key that exists for each node.
func (t *trial) learnFrom(o, again observation, others []exchange) error {
	operation := string(o.op.Kind)
	it, err := t.match(operation, *o.reply)
	if err != nil {
		return err
	}
	if t.fits(again) && !o.reply.status.isPositive() { // a timeout, or an election
		return notServed(o.exchange)
	}

	isDeclared := it.meaning != undeclared && !it.isDefault
	if isDeclared && o.isOptional && it.meaning.in(operation) != confirmed {
		return nil
	}
	if isDeclared && (it.meaning != confirmed || operation != "get") {
		return t.store.wrong(string(it.meaning), "%s matches the reply to %s, which belongs in %s; narrow it with body text or an operation · %s",
			it.written, o.situation, o.means, o.exchange)
	}

	m := o.means
	if m == confirmed && !o.reply.status.isPositive() && o.isOptional {
		m = missing
	}
	pattern := o.reply.pattern(*again.reply, t.nodes)
	isStandard := o.reply.status.isNotFound() && m == missing || o.reply.status == http.StatusPreconditionFailed && m == mismatch
	sharesStatus := func(e exchange) bool { return e.reply != nil && e.reply.status == o.reply.status }
	if isStandard && !slices.ContainsFunc(others, sharesStatus) {
		pattern = fmt.Sprint(o.reply.status)
	}

	// A reply of nothing but data, such as an index, is a success only if the store is seen to refuse with another status.
	refusesByStatus := slices.ContainsFunc(t.puts, func(put exchange) bool { return put.reply != nil && !put.reply.status.isPositive() })
	isTelling := isStandard || o.reply.isEmpty() || hasLiteral(pattern) || refusesByStatus || m == missing && strings.Contains(pattern, "null") ||
		o.reply.status.isGRPC() && zeroField.MatchString(pattern) // it has a place for an error, which is empty
	isFinal := o.reply.isSuccess() || m != confirmed && o.reply.status.isAboutRequest()
	prefix := operation + " "
	if m == mismatch || operation == "get" { // these need none
		prefix = ""
	}
	switch {
	case pattern != "" && isTelling && isFinal:
		t.learn(m, prefix+pattern, o.exchange, !o.isOptional)
	case !o.isOptional:
		return t.store.wrong(string(m), "the lab can't derive a pattern from these two replies to %s: %s · %s · "+
			"declare their status code and, unless that is enough, some body text that no refusal contains: %s",
			o.situation, o.reply, again.reply, t.store.lineWith(m, fmt.Sprint(o.reply.status)))
	}
	return nil
}

// learn adds an item to the trial's description. Only a thorough trial asks for an item that is not required.
func (t *trial) learn(m meaning, written string, from exchange, isRequired bool) {
	it, err := parseItem(m, written)
	if err != nil || !it.matches(*from.reply) { // the body is no text
		t.doubts.raise(t.store.wrong(string(m), "the lab can't derive a pattern from this reply, so declare it by hand · %s", from))
		return
	}

	t.items = append(t.items, it)
	if isRequired || t.isThorough {
		t.lacking.add(string(m), written, from.reply.String())
	}
}

// checkLearned returns the lines that the trial has learned, unless they contradict one of its replies.
func (t *trial) checkLearned(context.Context) error {
	replies := append(slices.Clone(t.puts), t.read)
	for _, o := range t.observed {
		replies = append(replies, o.exchange)
	}

	for _, e := range replies {
		if e.reply == nil {
			continue
		}
		if _, err := t.match(string(e.op.Kind), *e.reply); err != nil {
			return err
		}
	}
	if m := t.meaningOf(t.read); m != undeclared && m != confirmed {
		return t.ambiguous(t.absent, t.read, "a successful read too")
	}
	return t.lacking.orNil()
}
