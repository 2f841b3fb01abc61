package client_test

import (
	"slices"
	"testing"

	"raftlab/node/client"
)

func TestATreeIsReplacedListedCountedAndDeleted(t *testing.T) {
	nodes := prepare(t)
	nodes.run(t, 0)
	ctx, c := within(t), connect(t, nodes.addresses[0])
	replace := client.Txn{Then: []client.Op{client.OpDeletePrefix("app/")}}
	for _, key := range []string{"app/db/host", "app/db/port", "app/name", "apple"} {
		replace.Then = append(replace.Then, client.OpPut(key, client.Value{Data: []byte("v")}))
	}
	for _, want := range []int{0, 3} {
		if r, err := c.Txn(ctx, replace); err != nil || r.Results[0].Deleted != want {
			t.Fatalf("the transaction returned %+v and the error %v, want %d deleted keys", r, err, want)
		}
	}

	first, err := c.ListLevel(ctx, "app/", "/", "", 1)
	if err != nil || len(first.Entries) > 0 || !slices.Equal(first.Prefixes, []string{"app/db/"}) {
		t.Errorf("the first page is %+v with the error %v, want app/db/", first, err)
	}
	last, err := c.ListLevel(ctx, "app/", "/", first.Next, 1)
	if err != nil || len(last.Entries) != 1 || string(last.Entries[0].Value.Data) != "v" || last.Next != "" {
		t.Errorf("the last page is %+v with the error %v, want app/name", last, err)
	}

	for _, wrong := range []string{"", "\xff"} {
		_, direct := c.DeletePrefix(ctx, wrong)
		_, inTxn := c.Txn(ctx, client.Txn{Then: []client.Op{client.OpDeletePrefix(wrong)}})
		if client.OutcomeOf(direct) != client.Failed || client.OutcomeOf(inTxn) != client.Failed {
			t.Errorf("the prefix %q gave the errors %v and %v, want two refusals", wrong, direct, inTxn)
		}
	}
	if n, err := c.Count(ctx, "app"); n != 4 || err != nil {
		t.Errorf("Count returned %d and %v, want 4", n, err)
	}
	if n, err := c.DeletePrefix(ctx, "app/"); n != 3 || err != nil {
		t.Errorf("DeletePrefix returned %d and %v, want 3", n, err)
	}
	if n, err := c.DeleteAll(ctx); n != 1 || err != nil {
		t.Errorf("DeleteAll returned %d and %v, want 1", n, err)
	}
}
