package httpkv

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file is the part of a trial that takes a key through its life, and learns what the replies mean.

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

// tryWriter learns an item for each reply that has none. That takes more keys and the other nodes, which show what varies in the replies.
func (t *trial) tryWriter(ctx context.Context) (err error) {
	t.observed, err = t.observe(ctx, t.put.node, t.isThorough)
	if err != nil {
		return err
	}
	t.absent = t.observed[0].exchange

	needsItem := func(o observation) bool { return !t.fits(o) && (t.isThorough || !o.isOptional) }
	mayBeSuccess := func(put exchange) bool {
		return t.isThorough && put.reply != nil && put.reply.isLike(*t.put.reply) && t.meaningOf(put) == undeclared
	}
	if !slices.ContainsFunc(t.observed, needsItem) && !slices.ContainsFunc(t.puts, mayBeSuccess) {
		return t.doubts.raised()
	}

	t.observed, err = t.observe(ctx, t.put.node, true)
	if err != nil {
		return err
	}
	all, err := t.observeAgain(ctx)
	if err != nil {
		return err
	}
	all = slices.Concat(t.observed, all, []observation{{exchange: t.read, means: confirmed}})

	toLearn := slices.Clone(t.observed)
	for _, put := range t.puts {
		if put.node != t.put.node && put.reply != nil {
			served, refused := t.observeOtherNode(ctx, put)
			all = slices.Concat(all, served, refused)
			toLearn = append(toLearn, served...)
		}
	}

	for _, o := range toLearn {
		if o.situation == "" || !needsItem(o) {
			continue
		}
		if err := t.learnFrom(o, all); err != nil {
			return err
		}
	}
	return nil
}

// repeatsForNumbers is how often a trial repeats its observations if the replies have numbers. The number of a key's hash bucket, for example,
// often stays the same for a few keys.
const repeatsForNumbers = 7

// observeAgain repeats the observations at the writer, each time with a new key and longer values.
func (t *trial) observeAgain(ctx context.Context) (all []observation, err error) {
	repeats := 1
	hasNumber := func(o observation) bool { return slices.ContainsFunc(fieldsIn(o.reply.text()), field.isCodeOrCount) }
	if slices.ContainsFunc(t.observed, hasNumber) {
		repeats = repeatsForNumbers
	}

	for range repeats {
		t.padding += "x"
		seen, err := t.observe(ctx, t.put.node, true)
		if err != nil {
			return nil, err
		}
		all = append(all, seen...)
	}
	return all, nil
}

const getOfNewKey = "a get of a key that does not exist"

// observeOtherNode sends the operations to the node of a put. What it serves is optional, because tryOtherNodes and the run ask about a reply
// that stays undeclared.
func (t *trial) observeOtherNode(ctx context.Context, put exchange) (served, refused []observation) {
	refuse := func(e exchange) {
		if e.reply != nil {
			refused = append(refused, observation{exchange: e, means: follower})
		}
	}

	if read := t.get(ctx, put.node, t.put.op.Key); read.contains(t.put.op.Value) {
		served = append(served, observation{exchange: read, means: confirmed})
		for range 2 {
			if absent := t.get(ctx, put.node, t.newKeyOfWriter(ctx)); absent.reply != nil && !t.mayLackLeader(absent) {
				served = append(served, observation{absent, missing, getOfNewKey, true})
			}
		}
	} else {
		refuse(read)
	}

	if !t.get(ctx, t.put.node, put.op.Key).contains(put.op.Value) {
		for _, write := range t.withOtherWrites(ctx, put) {
			refuse(write)
		}
		return served, refused
	}

	// A node may fail a step because it lags, which is for a run to find. And an effect doesn't show that a reply in other words, such as
	// "forwarded", waits for the commit.
	loss := t.loss
	seen, _ := t.observe(ctx, put.node, true)
	t.loss = loss
	for i, o := range seen {
		if o.op.Kind != linearizability.Get && o.reply.isLike(*t.observed[i].reply) {
			o.isOptional = true
			served = append(served, o)
		}
	}
	return served, refused
}

// withOtherWrites returns a put, and a delete and a cas of new keys at its node.
func (t *trial) withOtherWrites(ctx context.Context, put exchange) []exchange {
	writes := []exchange{put}
	for _, kind := range t.store.Kinds() {
		if kind == linearizability.Delete || kind == linearizability.CAS {
			writes = append(writes, t.write(ctx, put.node, kind, t.newKeyOfWriter(ctx), "none"))
		}
	}
	return writes
}

// observe returns the same situations in the same order each time. A run overwrites no key before its history begins, because no
// checker would see a stale read.
func (t *trial) observe(ctx context.Context, node string, overwrites bool) (seen []observation, err error) {
	key := t.newKeyOfWriter(ctx)
	has := func(kind linearizability.Kind) bool { return slices.Contains(t.store.Kinds(), kind) }
	failed := func(write exchange, format string) ([]observation, error) {
		if t.mayLackLeader(write) || t.mayLackLeader(t.last) {
			return nil, notServed(write)
		}
		t.noteLoss(write, t.last)
		return nil, t.store.wrong(string(write.op.Kind), format+", so either this request is wrong or the store has a bug · %s · %s", write, t.last)
	}

	seen = append(seen, observation{exchange: t.get(ctx, node, key), means: missing, situation: getOfNewKey})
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
		refused := t.write(ctx, node, linearizability.CAS, t.newKeyOfWriter(ctx), value)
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

// learnFrom learns an item for an observation from all the others, or returns an error with the line to complete.
func (t *trial) learnFrom(o observation, all []observation) error {
	operation := string(o.op.Kind)
	it, err := t.match(operation, *o.reply)
	if err != nil {
		return err
	}

	repeated := sets.Filter(all, func(other observation) bool { return other.situation == o.situation && other.op.ID != o.op.ID })
	if t.fits(repeated[0]) && !o.reply.status.isPositive() && o.node == t.put.node { // a timeout, or an election
		return notServed(o.exchange)
	}

	isDeclared := it.meaning != undeclared && !it.isDefault
	if isDeclared && o.isOptional && it.meaning.in(operation) != confirmed {
		return nil
	}
	if isDeclared && (it.meaning != confirmed || operation != "get") {
		err := t.store.wrong(string(it.meaning), "%s matches the reply to %s, which belongs in %s; narrow it with body text or an operation · %s",
			it.written, o.situation, o.means, o.exchange)
		return outdated{err, it}
	}

	m := o.means
	if m == confirmed && !o.reply.status.isPositive() && o.isOptional {
		m = missing
	}
	prefix := operation + " "
	if m == mismatch || operation == "get" { // these need none
		prefix = ""
	}

	e := t.examplesFor(o, all)
	pattern, isSettled := t.patternFor(m, e)
	switch {
	case isSettled:
		t.learn(m, prefix+pattern, o.exchange, !o.isOptional)
	case o.isOptional:
	case pattern != "" && len(e.same) > 1:
		return t.store.wrong(string(m), "the lab can't derive a pattern that rules out a refusal from these replies to %s: %s · %s · "+
			"if the store never refuses in this way, write %s", o.situation, o.reply, e.same[1], t.store.lineWith(m, prefix+pattern))
	default:
		return t.store.wrong(string(m), "the lab can't derive a pattern from these two replies to %s: %s · %s · "+
			"declare some body text that they share and that no refusal contains, as in %s",
			o.situation, o.reply, repeated[0].reply, t.store.lineWith(m, fmt.Sprint(prefix, o.reply.status, " TEXT")))
	}
	return nil
}

// examplesFor sorts the observations into those that the item for one of them must match, and those that it must not.
func (t *trial) examplesFor(o observation, all []observation) examples {
	e := examples{same: []reply{*o.reply}, nodes: t.nodes}
	for _, other := range all {
		isAlsoMatched := other.op.Kind == o.op.Kind || other.means == follower && !o.reply.status.isPositive()
		switch {
		case other.situation == o.situation && other.op.ID != o.op.ID && other.reply.isLike(*o.reply):
			e.same = append(e.same, *other.reply)
		case other.means != o.means && isAlsoMatched:
			e.other = append(e.other, *other.reply)
		}
	}

	if m, isKnown := t.store.knownMethod(o.op.Kind); isKnown && o.reply.status.isPositive() {
		e.hasAllFields = m.WritesAllFields()
		e.zeroEnums = m.ZeroEnums()
	}
	return e
}

// patternFor returns the pattern for replies with a meaning. It is not settled if a refusal that no trial sees could match it.
func (t *trial) patternFor(m meaning, e examples) (pattern string, isSettled bool) {
	got := e.same[0]
	isStandard := got.status.isNotFound() && m == missing || got.status == http.StatusPreconditionFailed && m == mismatch
	sharesStatus := func(other reply) bool { return other.status == got.status }
	if isStandard && !slices.ContainsFunc(e.other, sharesStatus) {
		return fmt.Sprint(got.status), true
	}

	pattern = e.shortestPattern(m)
	isFinal := got.isSuccess() || m != confirmed && got.status.isAboutRequest() || m == missing && noKey.Match(got.body)
	if pattern == "" || len(e.same) < 2 || !isFinal {
		return pattern, false
	}

	if isStandard || got.isEmpty() || hasLiteral(pattern) {
		return pattern, true
	}
	if m == confirmed && !slices.ContainsFunc(fieldsIn(pattern), field.mayTell) {
		pattern = e.withoutFailedIndex(pattern)
	}

	// A reply of nothing but data, such as an index, is a success if the store is seen to refuse with another status. An object can also
	// refuse with a field.
	refusesByStatus := slices.ContainsFunc(t.puts, func(put exchange) bool { return put.reply != nil && !put.reply.status.isPositive() })
	return pattern, refusesByStatus || strings.HasPrefix(got.text(), "{")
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
	if err := t.checkItems(); err != nil {
		return err
	}
	return t.lacking.orNil()
}
