package client_test

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"testing"
	"time"

	"raftlab/node/client"
)

func TestATransactionReturnsWhatItReadAndWrote(t *testing.T) {
	nodes := prepare(t)
	nodes.run(t, 0)
	ctx, c := within(t), connect(t, nodes.addresses[0])
	binary := []byte{0xff, 0}
	v, err := c.Put(ctx, "a/b", client.Value{Data: binary})
	if err != nil {
		t.Fatal(err)
	}
	change := client.Txn{
		If:   []client.Check{client.KeyHasVersion("a/b", v), client.KeyHasValue("a/b", binary), client.KeyExists("a/b"), client.KeyIsAbsent("c")},
		Then: []client.Op{client.OpGet("a/b"), client.OpPut("c", client.Value{Data: []byte("text"), ContentType: "text/plain"}), client.OpGet("c"), client.OpDelete("a/b")},
	}
	r, err := c.Txn(ctx, change)
	if err != nil || !r.Succeeded || len(r.Results) != 4 {
		t.Fatalf("the transaction returned %+v and the error %v, want four results", r, err)
	}
	if got := r.Results[0]; !got.Existed || got.Value.Version != v || !bytes.Equal(got.Value.Data, binary) {
		t.Errorf("the read returned %+v, want version %d of %q", got, v, binary)
	}
	if got := r.Results[2]; got.Value.ContentType != "text/plain" || string(got.Value.Data) != "text" || got.Value.Version <= v {
		t.Errorf("the read after the write returned %+v, want the new value", got)
	}
	if r, err = c.Txn(ctx, change); !errors.Is(err, client.ErrCondition) || client.OutcomeOf(err) != client.Failed {
		t.Errorf("the same transaction again returned %+v and the error %v, want ErrCondition", r, err)
	}
	change.Else = []client.Op{client.OpGet("a/b"), client.OpGet("c")}
	if r, err = c.Txn(ctx, change); err != nil || r.Succeeded || len(r.Results) != 2 || r.Results[0].Existed || string(r.Results[1].Value.Data) != "text" {
		t.Errorf("the transaction with Else returned %+v and the error %v, want the values after the first transaction", r, err)
	}
	if _, err = c.Txn(ctx, client.Txn{Then: []client.Op{client.OpGet("\xff")}}); err == nil || client.OutcomeOf(err) != client.Failed {
		t.Errorf("a key that is not UTF-8 gave the error %v, want a refusal", err)
	}
}

func TestAValueThatIsWrittenBackKeepsItsTTLWhicheverCallHasReadIt(t *testing.T) {
	c, ctx := connect(t, sharedNode(t)), within(t)
	inTxn := func(ops ...client.Op) (client.Value, error) {
		result, err := c.Txn(ctx, client.Txn{Then: ops})
		if err != nil {
			return client.Value{}, err
		}
		return result.Results[0].Value, nil
	}

	for name, read := range map[string]func(key string) (client.Value, error){
		"Get":      func(key string) (client.Value, error) { return c.Get(ctx, key) },
		"OpGet":    func(key string) (client.Value, error) { return inTxn(client.OpGet(key)) },
		"OpAdd":    func(key string) (client.Value, error) { return inTxn(client.OpAdd(key, 1)) },
		"OpDelete": func(key string) (client.Value, error) { return inTxn(client.OpGet(key), client.OpDelete(key)) },
		"List": func(key string) (client.Value, error) {
			entries, err := collect(c.List(ctx, key))
			return append(entries, client.Entry{})[0].Value, err
		},
		"Watch": func(key string) (v client.Value, err error) {
			for event, err := range c.WatchKey(ctx, key) {
				return append(event.Changes, client.Change{})[0].Value, err
			}
			return v, nil
		},
	} {
		key := "round-trip/" + name
		transact(t, c, client.OpPut(key, client.Value{Data: []byte("1"), TTL: time.Hour}))
		v, err := read(key)
		if err != nil {
			t.Fatal(err)
		}
		transact(t, c, client.OpPut(key, v))

		after, err := c.Get(ctx, key)
		if err != nil || after.TTL != time.Hour || v.ExpiresIn == 0 && name != "Watch" && name != "OpDelete" {
			t.Errorf("%s has read %+v, and after its write the key is %+v with the error %v", name, v, after, err)
		}
	}
}

func TestDeleteReportsWhetherTheKeyExisted(t *testing.T) {
	c := connect(t, sharedNode(t))
	transact(t, c, client.OpPut("deleted-twice", client.Value{}))
	for _, want := range []bool{true, false} {
		deleted, err := c.Delete(within(t), "deleted-twice")
		if deleted != want || err != nil {
			t.Errorf("Delete returned %t and the error %v, want %t", deleted, err, want)
		}
	}
}

func TestAResultWithoutATTLKeepsItsTimeWhenItIsWrittenBack(t *testing.T) {
	c := connect(t, fakeNode(t, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"succeeded":true,"results":[{"existed":true,"version":1,"expires_in_ms":900}]}`)
	}))
	result, err := c.Txn(within(t), client.Txn{Then: []client.Op{client.OpGet("k")}})
	if err != nil || !result.Results[0].Value.KeepTTL {
		t.Errorf("Txn returned %+v and %v, want KeepTTL", result, err)
	}
}
