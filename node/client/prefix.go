package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
)

// OpDeletePrefix deletes all keys that begin with prefix. The prefix is plain text, so "app" also deletes "apple". The cluster refuses an
// empty prefix; see OpDeleteAll. The keys of locks and elections stay; Delete removes such a key.
func OpDeletePrefix(prefix string) Op { return Op{txnFields{DeletePrefix: &prefix}} }

// OpDeleteAll deletes all keys, except those of locks and elections.
func OpDeleteAll() Op { return Op{txnFields{DeletePrefix: new(string), All: true}} }

// DeletePrefix executes OpDeletePrefix, and returns the numbers of the keys that it has deleted, and of those that stay because they belong
// to locks. No reader sees a part of the deletion. Like every write, it takes effect only once, so a retry deletes nothing that was
// written since. After an error with the outcome OK, only the numbers are lost, as in Txn.
func (c *Client) DeletePrefix(ctx context.Context, prefix string) (deleted, kept int, err error) {
	if prefix == "" {
		return 0, 0, &Error{Message: "the prefix is empty; to delete all keys, use DeleteAll"}
	}
	return c.deleteKeys(ctx, OpDeletePrefix(prefix))
}

// DeleteAll is DeletePrefix for all keys.
func (c *Client) DeleteAll(ctx context.Context) (deleted, kept int, err error) {
	return c.deleteKeys(ctx, OpDeleteAll())
}

func (c *Client) deleteKeys(ctx context.Context, deletion Op) (deleted, kept int, err error) {
	t, err := c.Txn(ctx, Txn{Then: []Op{deletion}})
	if err != nil {
		return 0, 0, err
	}
	return t.Results[0].Deleted, t.Results[0].Kept, nil
}

// Count returns the number of keys that begin with prefix. It is linearizable, and fast for any number of keys.
func (c *Client) Count(ctx context.Context, prefix string) (int, error) {
	a, err := c.retry(ctx, &call{method: http.MethodGet, path: "/v1/kv", query: url.Values{"prefix": {prefix}, "count": {"true"}}})
	if err != nil {
		return 0, err
	}

	var reply struct{ Count *int }
	err = json.Unmarshal(a.body, &reply)
	if err != nil || reply.Count == nil {
		return 0, &Error{Status: a.status, Message: "the response is not a valid key count", cause: err}
	}
	return *reply.Count, nil
}
