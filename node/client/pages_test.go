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

		page("", false)
		page("a", false)
		page("b", false)
	}
}
