package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"slices"

	"raftlab/internal/text/plaintext"
	"raftlab/node/client"
)

// importKeys executes raftd import. It checks the whole export before it writes the first key.
func importKeys(s *session) error {
	s.printsJSON()

	// By default, garbage may take as much memory as the export. Collections are cheap here, because its batches have no pointers.
	defer debug.SetGCPercent(debug.SetGCPercent(25))

	var keys *export
	s.prepare = func() (err error) {
		keys, err = readExport(s.operands)
		if err != nil {
			return fmt.Errorf("%w; nothing was imported", err)
		}
		return nil
	}

	return s.request("FILE", 0, 1, func(context.Context) error {
		imported := 0
		for i := range keys.batches {
			batch := keys.batch(i)
			err := s.writeBatch(batch)
			if err != nil && imported == 0 {
				return err
			}
			if err != nil {
				return fmt.Errorf("imported the first %d of %d keys, and it is safe to repeat the import; the request for the next ones failed: %w",
					imported, keys.keys, s.explain(err))
			}
			imported += len(batch)
		}

		if keys.keys+keys.locks == 0 {
			s.warn(errors.New("the input is empty: either the tree has no keys, or raftd list never ran or was killed"))
		}
		if keys.locks > 0 {
			s.warn(fmt.Errorf("skipped the keys of locks and elections (%d), because only their holders can take them", keys.locks))
		}
		if s.json {
			return printJSON(s.stdout, map[string]int{"imported": imported, "skipped_locks": keys.locks})
		}
		_, err := fmt.Fprintln(s.stdout, imported)
		return err
	})
}

// readExport reads the file in the operands, or the standard input.
func readExport(operands []string) (*export, error) {
	file := os.Stdin
	if len(operands) > 0 && operands[0] != "-" {
		var err error
		file, err = os.Open(operands[0])
		if err != nil {
			return nil, err
		}
		defer file.Close()
	}
	if isTerminal(file) {
		return nil, misused("raftd import requires the output of raftd list --json, as a FILE or on stdin")
	}

	text, err := plaintext.Stream(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file.Name(), err)
	}
	keys, err := parseExport(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file.Name(), err)
	}
	return keys, nil
}

// writeBatch has the whole --timeout for itself, or for each key if it must write them one by one.
func (s *session) writeBatch(batch []client.Entry) error {
	ctx, cancel := context.WithTimeout(s.ctx, s.timeout)
	defer cancel()

	var err error
	if len(batch) == 1 { // in base64, the value may be too large for a transaction
		err = s.writePlainData(ctx, batch[0])
	} else {
		var t client.Txn
		for _, e := range batch {
			t.Then = append(t.Then, client.OpPut(e.Key, e.Value))
		}
		_, err = s.client.Txn(ctx, t)
		if isTakenForLostLock(err) {
			return s.writeOneByOne(batch)
		}
	}

	if client.OutcomeOf(err) == client.OK { // a lost result does not matter
		return nil
	}
	if isRefusedForLock(err) {
		return lockInTheWay(s.lockAmong(ctx, batch))
	}
	return err
}

func (s *session) writeOneByOne(batch []client.Entry) error {
	for single := range slices.Chunk(batch, 1) {
		err := s.writeBatch(single)
		if err != nil {
			return err
		}
	}
	return nil
}

// writePlainData writes a key that was no lock in the export, even if its value resembles that of a lock.
func (s *session) writePlainData(ctx context.Context, e client.Entry) error {
	_, err := s.client.Put(ctx, e.Key, e.Value)
	if !isTakenForLostLock(err) {
		return err
	}

	// Only a Put with IfAbsent declares plain data, so the old key must go first. A delete alone would break a lock, which refuses the put.
	deleteUnlessLock := client.Txn{Then: []client.Op{client.OpPut(e.Key, client.Value{}), client.OpDelete(e.Key)}}
	_, err = s.client.Txn(ctx, deleteUnlessLock)
	if client.OutcomeOf(err) != client.OK {
		return err
	}
	_, err = s.client.Put(ctx, e.Key, e.Value, client.IfAbsent())
	return err
}

// lockAmong names the first key of a batch that belongs to a lock. The lock may have been released by now.
func (s *session) lockAmong(ctx context.Context, batch []client.Entry) string {
	for _, e := range batch {
		if stored, err := s.client.Get(ctx, e.Key); err == nil && stored.IsLock {
			return fmt.Sprintf("key %q", e.Key)
		}
	}
	return "one of the keys"
}
