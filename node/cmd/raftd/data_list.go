package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"raftlab/node/client"
	"raftlab/node/internal/kv"
)

// listKeys prints one state of a tree. It reads all of it first, so a slow reader of the output cannot make the pages differ, and a failure
// leaves no part of a tree in the output.
func listKeys(s *session) error {
	s.printsJSON()
	count := s.flags.Bool("count", false, "print only the number of keys")
	delimiter := s.flags.String("delimiter", "", "print one level of a tree: keys that go on after this `text`, such as /, appear as one prefix")
	return s.request("PREFIX", 0, 1, func(ctx context.Context) error {
		if *count && *delimiter != "" {
			return misused("--count tells the number of keys at all levels, so it allows no --delimiter")
		}
		err := s.refusePattern(ctx)
		if err != nil {
			return err
		}

		if *count {
			keys, err := s.client.Count(ctx, s.prefix())
			if err != nil {
				return err
			}
			return s.printNumber("count", keys)
		}

		tree, err := s.readPages(*delimiter)
		var e *client.Error
		if errors.As(err, &e) && e.Code == "list_changed" {
			tree, err = s.readWatch(*delimiter)
		}
		if err != nil {
			return err
		}
		return s.printTree(tree)
	})
}

// refusePattern returns an error for a prefix such as app/*, if it has no key and app/ has some. The tree would look empty.
func (s *session) refusePattern(ctx context.Context) error {
	tree, isPattern := strings.CutSuffix(s.prefix(), "*")
	if !isPattern {
		return nil
	}

	named, err := s.client.Count(ctx, s.prefix())
	if err != nil || named > 0 {
		return err
	}
	meant, err := s.countMeant(ctx, tree)
	if err != nil || meant == 0 {
		return err
	}
	return fmt.Errorf("a prefix is plain text, and no key begins with %s; to list the keys that begin with %s (%d), leave out the *", word(s.prefix()), word(tree), meant)
}

// readPages gives each page its own timeout, because a tree can have any size.
func (s *session) readPages(delimiter string) (tree client.Level, err error) {
	for {
		page, err := s.page(delimiter, tree.Next)
		if err != nil {
			return client.Level{}, err
		}

		tree = client.Level{Entries: append(tree.Entries, page.Entries...), Prefixes: append(tree.Prefixes, page.Prefixes...), Next: page.Next}
		if tree.Next == "" {
			return tree, nil
		}
	}
}

func (s *session) page(delimiter, after string) (page client.Level, err error) {
	const limit = 1000
	ctx, cancel := context.WithTimeout(s.ctx, s.timeout)
	defer cancel()

	var more bool
	switch {
	case delimiter != "":
		return s.client.ListLevel(ctx, s.prefix(), delimiter, after, limit)
	case s.json:
		page.Entries, more, err = s.client.ListValues(ctx, s.prefix(), after, limit)
	default:
		var keys []client.Listed
		keys, more, err = s.client.List(ctx, s.prefix(), after, limit)
		for _, k := range keys {
			page.Entries = append(page.Entries, client.Entry{Key: k.Key})
		}
	}
	if more && len(page.Entries) > 0 {
		page.Next = page.Entries[len(page.Entries)-1].Key
	}
	return page, err
}

// readWatch reads the first state of a watch, which no write disturbs. It costs more than pages, because it always has all values.
func (s *session) readWatch(delimiter string) (tree client.Level, err error) {
	var failing time.Time // since when
	for event, err := range s.client.WatchWith(s.ctx, client.WatchOptions{Prefix: s.prefix()}) {
		switch {
		case err != nil:
			return tree, err
		case event.Down == nil:
			return levelOf(event.Changes, s.prefix(), delimiter), nil
		case failing.IsZero():
			failing = time.Now()
		case time.Since(failing) >= s.timeout:
			return tree, event.Down
		}
	}
	panic("raftd: a watch has ended without an error")
}

// levelOf returns what Client.ListLevel shows of these keys, except that a prefix can repeat.
func levelOf(keys []client.Change, prefix, delimiter string) (tree client.Level) {
	for _, k := range keys {
		name, isBranch := kv.Branch(k.Key, prefix, delimiter)
		if isBranch {
			tree.Prefixes = append(tree.Prefixes, name)
		} else {
			tree.Entries = append(tree.Entries, client.Entry{Key: k.Key, Value: k.Value})
		}
	}
	return tree
}

// printTree prints the keys and the prefixes in one order.
func (s *session) printTree(tree client.Level) error {
	values := map[string]*client.Value{} // nil for a prefix
	for i, e := range tree.Entries {
		values[e.Key] = &tree.Entries[i].Value
	}
	for _, prefix := range tree.Prefixes {
		values[prefix] = nil
	}

	out := bufio.NewWriter(s.stdout) // Flush returns the first error
	for _, name := range slices.Sorted(maps.Keys(values)) {
		switch {
		case !s.json:
			fmt.Fprintln(out, word(name))
		case values[name] == nil:
			_ = printJSON(out, map[string]string{"prefix": name})
		default:
			_ = printJSON(out, show(name, *values[name]))
		}
	}
	return out.Flush()
}
