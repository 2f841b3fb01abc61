package raftkv

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"

	"raftlab/harness/attempt"
	"raftlab/internal/history/bank"
	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// This file stores counters, ids, sets and banks as an application of raftd would: with add, listings and transactions.

func (c *client) addToCounter(ctx context.Context, op linearizability.Operation) linearizability.Result {
	by, err := strconv.ParseInt(op.Value, 10, 64)
	if err != nil {
		return invalid(op, err)
	}

	r := c.newRequest(op, "", steps(calls.Step{Do: calls.Add, Key: op.Key, By: by}))
	return r.end(r.update(ctx), nil)
}

func (c *client) readCounter(ctx context.Context, op linearizability.Operation) linearizability.Result {
	r := c.newRequest(op, "", steps(calls.Step{Do: calls.Get, Key: op.Key}))
	err := r.get(ctx, op.Key)
	return r.endWithNumber(err, op.Key)
}

// generateID increments a counter, and returns the sum.
func (c *client) generateID(ctx context.Context, op linearizability.Operation) linearizability.Result {
	r := c.newRequest(op, "", steps(calls.Step{Do: calls.Add, Key: op.Key, By: 1}))
	err := r.update(ctx)
	return r.endWithNumber(err, op.Key)
}

func (r *request) endWithNumber(err error, key string) linearizability.Result {
	if err != nil {
		return r.end(err, nil)
	}
	number, err := r.number(key)
	return r.end(err, number)
}

// number returns the counter that the reply has for a key. A missing key counts as 0.
func (r *request) number(key string) (int, error) {
	number, err := strconv.Atoi(cmp.Or(r.item(key).Value, "0"))
	if err != nil {
		return 0, malformed("the value of the counter %s is not a number: %v", r.prefix+key, err)
	}
	return number, nil
}

// item returns a key of the reply, or the zero value if the key is missing.
func (r *request) item(key string) calls.Item {
	for _, result := range r.reply.Results {
		item, found := result.Keys[key]
		if found {
			return item
		}
	}
	return calls.Item{}
}

// addToSet stores each element as a key with the prefix of its set.
func (c *client) addToSet(ctx context.Context, op linearizability.Operation) linearizability.Result {
	r := c.newRequest(op, op.Key+"/", steps(calls.Step{Do: calls.Put, Key: op.Value, Value: op.Value, Type: "text/plain"}))
	return r.end(r.update(ctx), nil)
}

func (c *client) readSet(ctx context.Context, op linearizability.Operation) linearizability.Result {
	r := c.newRequest(op, op.Key+"/", steps(calls.Step{Do: calls.List}))
	err := r.list(ctx, r.Then[0], false)
	if err != nil {
		return r.end(err, nil)
	}

	elements := slices.AppendSeq([]string{}, maps.Keys(r.reply.Results[0].Keys))
	slices.Sort(elements)
	return r.end(nil, elements)
}

// Each account of a bank is a counter with the difference to its opening balance, so a new bank needs no write.

// readBalances reads all accounts in one transaction.
func (c *client) readBalances(ctx context.Context, op linearizability.Operation) (*request, []int, error) {
	r := c.newRequest(op, op.Key+"/", calls.TreeRequest{})
	for account := range bank.Accounts {
		r.Then = append(r.Then, calls.Step{Do: calls.Get, Key: strconv.Itoa(account)})
	}
	err := r.transact(ctx)
	if err != nil {
		return r, nil, err
	}

	var balances []int
	for _, account := range r.Then {
		difference, err := r.number(account.Key)
		if err != nil {
			return r, nil, err
		}
		balances = append(balances, bank.Balance+difference)
	}
	return r, balances, nil
}

func (c *client) readAccounts(ctx context.Context, op linearizability.Operation) linearizability.Result {
	r, balances, err := c.readBalances(ctx, op)
	return r.end(err, balances)
}

// transfer moves money on the condition that the payer's account has not changed since it was read, and otherwise starts again.
func (c *client) transfer(ctx context.Context, op linearizability.Operation) linearizability.Result {
	t, err := calls.Parse[bank.Transfer](op.Value)
	if err != nil {
		return invalid(op, err)
	}
	payer := strconv.Itoa(t.From)

	for ctx.Err() == nil {
		read, balances, err := c.readBalances(ctx, op)
		if err != nil {
			return read.end(err, nil)
		}
		_, refusal := bank.Apply(bank.Encode(balances), string(op.Kind), op.Value)
		if refusal != nil {
			result := read.end(nil, nil)
			result.Got = refusal
			return result
		}

		unchanged := calls.Condition{Key: payer, Version: read.item(payer).Version}
		if unchanged.Version == 0 {
			unchanged.Absent = new(true)
		}
		write := c.newRequest(op, op.Key+"/", calls.TreeRequest{If: []calls.Condition{unchanged}, Then: []calls.Step{
			{Do: calls.Add, Key: payer, By: -int64(t.Amount)},
			{Do: calls.Add, Key: strconv.Itoa(t.To), By: int64(t.Amount)},
		}})
		err = write.update(ctx)
		if err != nil || !write.reply.Refused {
			return write.end(err, nil)
		}
	}
	return provoked(attempt.Failed("after each read, another client changed the account, until the timeout"))
}

// steps returns a request without conditions.
func steps(then ...calls.Step) calls.TreeRequest { return calls.TreeRequest{Then: then} }
