package httpkv

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"raftlab/harness"
	"raftlab/internal/sets"
	"raftlab/internal/sorted"
)

// This file lets Try learn again what a description says about the replies, after the store has changed.

// outdated is the error for an item that the observed replies contradict.
type outdated struct {
	error
	item item
}

// isLearnable reports whether a trial can settle the meaning. The others are guarantees that only the user can give, so a reply that
// breaks one may be a bug of the store.
func (m meaning) isLearnable() bool { return m != undeclared && m != notExecuted && m != unknown }

// declares reports whether the item is in the description, and not a default or one that a trial has learned.
func (s *System) declares(it item) bool {
	return s.Replies != nil && slices.Contains(s.Replies.items(it.meaning), it.written)
}

// tryAndLearnAgain repeats a thorough trial without each item that it has contradicted. The items are replaced only if the description
// then fits. Otherwise the store may be at fault, and the first error stands.
func (s *System) tryAndLearnAgain(ctx context.Context, c harness.Cluster) (*trial, error) {
	var contradictions []outdated
	var first error
	for {
		t := s.newTrial(c)
		t.isThorough = true
		for _, contradiction := range contradictions {
			t.forget(contradiction)
		}

		err := t.run(ctx, append(t.steps(), t.tryMember, t.mentionStatus)...)
		if err == nil || errors.Is(err, ErrNotServed) || errors.As(err, new(*Incomplete)) || ctx.Err() != nil {
			return t, err
		}

		first = cmp.Or(first, err)
		found, isOutdated := errors.AsType[outdated](err)
		isRepeated := slices.ContainsFunc(contradictions, func(known outdated) bool { return known.item.is(found.item) })
		if !isOutdated || isRepeated || !found.item.meaning.isLearnable() || !s.declares(found.item) {
			return t, first
		}
		contradictions = append(contradictions, found)
	}
}

func (t *trial) forget(contradiction outdated) {
	t.items = sets.Filter(t.items, func(it item) bool { return !it.is(contradiction.item) })
	t.lacking.remove(contradiction.item)
	t.lacking.Notes = append(t.lacking.Notes, contradiction.item.String()+" no longer matches the store's behavior, so it was removed")

	// No trial sends a task to a follower, whose refusal would pass for an answer without the item.
	if it := contradiction.item; it.meaning == follower && it.operation == "" {
		for task := range sorted.All(t.store.Tasks) {
			t.lacking.add(string(follower), string(task)+" "+it.written, "")
		}
	}
}
