package client_test

import (
	"context"
	"errors"
	"testing"

	"raftlab/node/client"
)

// pagers read a page with one key.
var pagers = map[string]func(ctx context.Context, c *client.Client, prefix, after string) error{
	"List": func(ctx context.Context, c *client.Client, prefix, after string) error {
		_, _, err := c.List(ctx, prefix, after, 1)
		return err
	},
	"ListValues": func(ctx context.Context, c *client.Client, prefix, after string) error {
		_, _, err := c.ListValues(ctx, prefix, after, 1)
		return err
	},
	"ListLevel": func(ctx context.Context, c *client.Client, prefix, after string) error {
		_, err := c.ListLevel(ctx, prefix, "/", after, 1)
		return err
	},
}

func TestALaterPageShowsTheStateOfTheFirstOrFails(t *testing.T) {
	for name, read := range pagers {
		c, ctx, prefix := connect(t, exampleNode()), within(t), "pages-of-"+name+"/"
		write := func(keys ...string) {
			for _, key := range keys {
				_, err := c.Put(ctx, prefix+key, client.Value{})
				if err != nil {
					t.Fatal(err)
				}
			}
		}
		page := func(after string, wantsChanged bool) {
			t.Helper()
			if after != "" {
				after = prefix + after
			}
			err := read(ctx, c, prefix, after)
			var e *client.Error
			changed := errors.As(err, &e) && e.Code == "list_changed"
			if changed != wantsChanged || err != nil && !changed {
				t.Errorf("%s after %q returned %v; want list_changed: %t", name, after, err, wantsChanged)
			}
		}

		write("a", "b", "c")
		page("", false)
		write("a", "c") // neither is on the second page
		page("a", false)

		page("", false) // a newer list reaches the same place, and must not take the older one with it
		page("a", false)
		page("b", true)
		page("b", true)
		page("b", true) // a caller tries the refused page again

		page("", false)
		page("a", false)
		page("b", false)
	}
}

func TestWritesToOtherKeysEndNoList(t *testing.T) {
	c, ctx := connect(t, exampleNode()), within(t)
	transact := func(ops ...client.Op) {
		_, err := c.Txn(ctx, client.Txn{Then: ops})
		if err != nil {
			t.Fatal(err)
		}
	}
	flood := func() { // more than any node keeps of its changes
		for range 20 {
			transact(client.OpPut("busy", client.Value{Data: make([]byte, 500<<10)}))
		}
	}
	put := func(key string) client.Op { return client.OpPut("quiet/"+key, client.Value{}) }

	for name, tree := range map[string]struct {
		change  []client.Op
		changed bool
	}{
		"nothing":     {},
		"a deletion":  {[]client.Op{client.OpDelete("quiet/b")}, true},
		"an exchange": {[]client.Op{client.OpDelete("quiet/b"), put("d")}, true},
	} {
		transact(client.OpDeletePrefix("quiet/"), put("a"), put("b"), put("c"))
		_, _, err := c.List(ctx, "quiet/", "", 1)
		if err != nil {
			t.Fatal(err)
		}
		transact(append(tree.change, client.OpDelete("busy"))...)
		flood()

		_, _, err = c.List(ctx, "quiet/", "quiet/a", 0)
		if (err != nil) != tree.changed {
			t.Errorf("after %s, the second page has the error %v", name, err)
		}
	}
}

func TestAnAbandonedListDisturbsNoLaterOne(t *testing.T) {
	c, ctx := connect(t, exampleNode()), within(t)
	firstPage := func() (after string) {
		_, err := c.Txn(ctx, client.Txn{Then: []client.Op{client.OpPut("twice/a", client.Value{}), client.OpPut("twice/b", client.Value{})}})
		if err != nil {
			t.Fatal(err)
		}
		entries, _, err := c.ListValues(ctx, "twice/", "", 1)
		if err != nil {
			t.Fatal(err)
		}
		return entries[0].Key
	}
	older, newer := firstPage(), firstPage()

	_, _, err := c.ListValues(ctx, "twice/", newer, 1)
	if err != nil {
		t.Errorf("the newer list fails: %v", err)
	}
	_, _, err = c.ListValues(ctx, "twice/", older, 1)
	if err == nil {
		t.Error("the older list goes on in another state")
	}
}
