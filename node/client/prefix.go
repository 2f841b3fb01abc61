package client

import (
	"context"
	"encoding/json"
	"errors"
)

// OpDeletePrefix deletes all keys that begin with prefix. The prefix is plain text, so "app" also deletes "apple". The cluster refuses an
// empty prefix; see OpDeleteAll. The keys of locks and elections stay; Delete removes such a key.
func OpDeletePrefix(prefix string) Op { return Op{txnFields{DeletePrefix: &prefix}} }

// OpDeleteAll deletes all keys, except those of locks and elections.
func OpDeleteAll() Op { return Op{txnFields{DeletePrefix: new(string), All: true}} }

// DeletePrefix executes OpDeletePrefix, and returns the number of keys. No reader sees a part of the deletion. Like every write, it takes
// effect only once, so a retry deletes nothing that was written since. After an error with the outcome OK, only the number is lost.
func (c *Client) DeletePrefix(ctx context.Context, prefix string) (int, error) {
	if prefix == "" {
		return 0, &Error{Message: "the prefix is empty; to delete all keys, use DeleteAll"}
	}
	return c.deleteKeys(ctx, OpDeletePrefix(prefix))
}

// DeleteAll is DeletePrefix for all keys.
func (c *Client) DeleteAll(ctx context.Context) (int, error) { return c.deleteKeys(ctx, OpDeleteAll()) }

func (c *Client) deleteKeys(ctx context.Context, deletion Op) (int, error) {
	t, err := c.Txn(ctx, Txn{Then: []Op{deletion}})
	var e *Error
	if errors.As(err, &e) && e.Code == resultsForgotten {
		e.Message = "the first answer was lost, and the cluster no longer has the number of the deleted keys"
	}
	if err != nil {
		return 0, err
	}
	return t.Results[0].Deleted, nil
}

// Count returns the number of keys that begin with prefix. It is linearizable, and fast for any number of keys.
func (c *Client) Count(ctx context.Context, prefix string) (int, error) {
	w := listCall(prefix, "", 0)
	w.query.Set("count", "true")
	a, err := c.retry(ctx, w)
	if err != nil {
		return 0, err
	}

	var reply struct{ Count *int }
	err = json.Unmarshal(a.body, &reply)
	if err != nil || reply.Count == nil {
		return 0, &Error{Status: a.status, Message: "the reply is not a valid number of keys", cause: err}
	}
	return *reply.Count, nil
}

// Level is a page of one level of a tree.
type Level struct {
	Entries  []Entry  // the keys of this level
	Prefixes []string // each ends with the delimiter, and stands for all keys that begin with it
	Next     string   // `after` for the next page; empty on the last page
}

// ListLevel is ListValues for one level of a tree. With the prefix "app/" and the delimiter "/", the key "app/name" is an entry, and the
// keys "app/db/host" and "app/db/port" are the one prefix "app/db/". Entries and prefixes together count toward the limit.
func (c *Client) ListLevel(ctx context.Context, prefix, delimiter, after string, limit int) (Level, error) {
	w := listCall(prefix, after, limit)
	w.query.Set("delimiter", delimiter)
	p, err := nextPage(ctx, c, w, listValues)
	return Level{Entries: p.Keys, Prefixes: p.Prefixes, Next: p.Next}, err
}
