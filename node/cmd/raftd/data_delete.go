package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"raftlab/node/client"
)

func deleteKey(s *session) error {
	s.printsJSON()
	prefix := s.flags.Bool("prefix", false, "delete all keys with the given prefix (as in --prefix app/) except locks, and print the count")
	all := s.flags.Bool("all", false, "delete all keys except locks, and print the count")
	const synopsis = "KEY, or --prefix PREFIX, or --all"
	return s.request(synopsis, 0, 1, func(ctx context.Context) error {
		switch {
		case *all && (*prefix || len(s.operands) > 0):
			return misused("--all deletes all keys, so it takes no key or prefix; nothing was done")
		case *all:
			return s.deleteTree(ctx, client.OpDeleteAll())
		case *prefix && s.prefix() == "":
			return misused("the prefix is missing or empty, so nothing was done; to delete all keys, use --all")
		case *prefix:
			return s.deleteTree(ctx, client.OpDeletePrefix(s.prefix()))
		case len(s.operands) == 0:
			return misused("usage: raftd delete %s", synopsis)
		}
		return s.deleteOne(ctx, s.operands[0])
	})
}

// execute executes a deletion. If only its result is lost, the command has still succeeded: execute then warns, and returns nil twice.
func (s *session) execute(ctx context.Context, deletion client.Op) (*client.OpResult, error) {
	t, err := s.client.Txn(ctx, client.Txn{Then: []client.Op{deletion}})
	switch {
	case err == nil:
		return &t.Results[0], nil
	case client.OutcomeOf(err) == client.OK:
		s.warn(errors.New("the deletion took effect, but its response was lost and the count of deleted keys is no longer available"))
		return nil, nil
	}
	return nil, err
}

func (s *session) deleteOne(ctx context.Context, key string) error {
	result, err := s.execute(ctx, client.OpDelete(key))
	if result == nil {
		return err
	}

	if !result.Existed {
		err = s.refuseIfTree(ctx, treeNamedBy(key), fmt.Sprintf("key %q does not exist", key))
	}
	if err != nil || !s.json {
		return err
	}
	return printJSON(s.stdout, map[string]any{"key": key, "deleted": result.Existed})
}

func (s *session) deleteTree(ctx context.Context, deletion client.Op) error {
	result, err := s.execute(ctx, deletion)
	if result == nil {
		return err
	}

	tree, isPattern := strings.CutSuffix(s.prefix(), "*")
	if isPattern && result.Deleted+result.Kept == 0 {
		err = s.refuseIfTree(ctx, tree, "prefixes are literal, and no key starts with "+word(s.prefix()))
	}
	if err != nil {
		return err
	}

	if result.Kept > 0 {
		s.warn(fmt.Errorf("lock keys were kept (%d); to break a lock, delete its key by name", result.Kept))
	}
	if s.json && result.Kept > 0 { // as in the reply of the HTTP API
		return printJSON(s.stdout, map[string]any{"prefix": s.prefix(), "deleted": result.Deleted, "kept": result.Kept})
	}
	return s.printNumber("deleted", result.Deleted)
}

// treeNamedBy returns the prefix that a user may have meant with a key: app/ for app, app/ and app/*, but never that of apple.
func treeNamedBy(key string) string {
	tree, isPattern := strings.CutSuffix(key, "*")
	last, _ := utf8.DecodeLastRuneInString(tree)
	if isPattern || unicode.IsPunct(last) {
		return tree
	}
	return tree + "/"
}

// refuseIfTree returns an error for a deletion that has found nothing, if keys begin with the prefix that its user has probably meant.
func (s *session) refuseIfTree(ctx context.Context, tree, reason string) error {
	keys, err := s.countMeant(ctx, tree)
	switch {
	case err != nil:
		return err
	case keys == 0:
		return nil
	case tree == "":
		return fmt.Errorf("nothing was deleted: %s; to delete all keys, use --all", reason)
	}
	return fmt.Errorf("nothing was deleted: %s; to delete the keys that start with %s (%d), use --prefix %[2]s", reason, word(tree), keys)
}

// countMeant returns the number of keys with a prefix that the user has not named, and may have no right to.
func (s *session) countMeant(ctx context.Context, tree string) (int, error) {
	keys, err := s.client.Count(ctx, tree)
	var e *client.Error
	outOfReach := errors.As(err, &e) && (e.Code == "forbidden" || e.Code == "bad_parameter") // the token has no such tree, or no key is so long
	if outOfReach {
		return 0, nil
	}
	return keys, err
}
