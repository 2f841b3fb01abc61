package judge

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strconv"

	"raftlab/harness/workload"
	"raftlab/linearizability"
)

// banks checks that each read shows the same total, and unless credit is allowed, no negative balance. These are the rules of
// jepsen.tests.bank. The banks of raftlab's own workload have known balances, so their whole history must be linearizable,
// unless the isolation level allows old reads.
func banks(credit bool) func(context.Context, []linearizability.Operation, Options) Result {
	return func(ctx context.Context, ops []linearizability.Operation, o Options) Result {
		if !credit && o.Initial == nil && workload.IsBank(ops) {
			w, _ := workload.Banks.Promising(cmp.Or(o.Level, strictest)) // History has checked the level
			return checkers(w)(ctx, ops, o)
		}
		var f findings
		r := Result{}
		var total int64
		if o.Initial != nil {
			var err error
			if total, err = strconv.ParseInt(*o.Initial, 10, 64); err != nil {
				f.unclear = fmt.Sprintf("the total amount of a bank must be a whole number, not %q", *o.Initial)
			}
		}
		var first *linearizability.Operation // the read that shows the total
		for i := range ops {
			op := &ops[i]
			if op.Kind != "read" || op.Outcome != linearizability.OK || op.Got == nil || f.unclear != "" {
				continue
			}
			balances, err := accounts(*op.Got)
			if err != nil {
				f.unclear = fmt.Sprintf("%s: %v", op.Says(), err)
				continue
			}
			f.reads++
			sum := int64(0)
			for account, balance := range balances {
				sum += balance
				if balance < 0 && !credit {
					f.add("negative-balance", op, nil, "%s: the balance of account %s is %d", op.Name(), account, balance)
				}
			}
			switch {
			case first == nil && o.Initial == nil:
				first, total = op, sum
			case sum != total && first != nil:
				f.add("wrong-total", op, []*linearizability.Operation{first}, "%s: the total is %d, but in %s it was %d", op.Name(), sum, first.Name(), total)
			case sum != total:
				f.add("wrong-total", op, nil, "%s: the total is %d, but must be %d", op.Name(), sum, total)
			}
		}
		r = f.result("money is conserved", fmt.Sprintf("%d reads show the total %d", f.reads, total))
		if first != nil || o.Initial != nil {
			text := strconv.FormatInt(total, 10)
			r.Initial, r.InitialGuessed = &text, o.Initial == nil
		}
		return r
	}
}

// accounts reads the balances from a JSON object, or from an array whose positions are the names of the accounts.
func accounts(text string) (map[string]int64, error) {
	var named map[string]*int64
	if err := json.Unmarshal([]byte(text), &named); err != nil {
		var list []*int64
		if json.Unmarshal([]byte(text), &list) != nil {
			return nil, fmt.Errorf("the result must be a map of accounts and whole numbers: %w", err)
		}
		named = map[string]*int64{}
		for i, balance := range list {
			named[strconv.Itoa(i)] = balance
		}
	}
	balances := make(map[string]int64, len(named))
	for account, balance := range named {
		if balance == nil {
			return nil, fmt.Errorf("account %s has no balance", account)
		}
		balances[account] = *balance
	}
	return balances, nil
}
