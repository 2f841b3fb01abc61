package judge

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"github.com/anishathalye/porcupine"

	"raftlab/internal/history/bank"
	"raftlab/internal/sorted"
	"raftlab/linearizability"
	"raftlab/linearizability/transactions"
)

const conserved = "money is conserved"

// banks checks that each read shows the same total, and unless credit is allowed, no negative balance. These are the rules of
// jepsen.tests.bank. The banks of raftlab's own workload have known balances, and therefore stricter checkers.
func banks(credit bool) func(context.Context, []linearizability.Operation, Options) Result {
	return func(ctx context.Context, ops []linearizability.Operation, o Options) Result {
		if !credit && o.Initial == nil && ownBank(ops) {
			return checked("bank")(ctx, ops, o)
		}
		b := ledger{credit: credit, known: o.Initial != nil}
		if b.known {
			b.total, _ = strconv.ParseInt(*o.Initial, 10, 64) // Options.fit has checked the number
		}
		if o.beginsEmpty && ownBank(ops) && !b.known {
			o.Initial, b.known, b.total = new(strconv.Itoa(bank.Accounts*bank.Balance)), true, bank.Accounts*bank.Balance
		}
		var f findings
		b.check(ops, &f)
		if o.Initial == nil && !credit && b.known && b.total == 0 && f.unclear == "" {
			f.unclear = "no read shows any money, so it may all be lost; give the total with --initial"
		}
		r := f.result(conserved, fmt.Sprintf("the total is %d in %s", b.total, count(f.reads, "read")))
		if b.known {
			text := strconv.FormatInt(b.total, 10)
			r.Initial, r.InitialGuessed = &text, o.Initial == nil
		}
		if r.Verdict == linearizability.Pass && r.InitialGuessed && !readAtStart(ops) {
			r.withdraw(fmt.Sprintf("no read ended before the first transfer began, so money may have been lost or created before the first read: "+
				"the verdict is PASS with --initial %d, and FAIL with any other total", b.total))
		}
		return r
	}
}

// ownBank reports whether the first result of a read comes from the workload bank.
func ownBank(ops []linearizability.Operation) bool {
	i := slices.IndexFunc(ops, func(op operation) bool { return op.Kind == "read" && op.Outcome == linearizability.OK && op.Got != nil })
	return i >= 0 && bank.Own(*ops[i].Got)
}

// readAtStart reports whether a read has shown the total before any transfer was called. A failed transfer counts too, because a
// faulty bank can apply half of it.
func readAtStart(ops []linearizability.Operation) bool {
	read, transfer := never, never
	for i := range ops {
		if op := &ops[i]; op.Kind != "read" {
			transfer = min(transfer, op.Call)
		} else if op.Outcome == linearizability.OK {
			read = min(read, op.Return)
		}
	}
	return read < transfer
}

// bankCheckers leaves out the check for linearizability if the level allows old reads. A transfer writes each account that its result
// depends on, so no write skew is possible, and a bank with strong snapshot isolation is linearizable.
func bankCheckers(o Options) ([]Checker, error) {
	p, err := promised(o)
	if err != nil {
		return nil, err
	}
	if p.needs.Isolation <= transactions.ReadCommitted {
		return nil, fmt.Errorf("%s allows wrong totals, so the bank workload has nothing to check; use snapshot-isolation or stronger, or the transactions workload", p.name)
	}
	checkers := []Checker{perKey(conserved, func(ops []linearizability.Operation, f *findings) {
		b := ledger{known: true, total: bank.Accounts * bank.Balance, accounts: bank.Accounts}
		b.check(ops, f)
	}, "read")}
	if p.needs.Includes(transactions.Level{Isolation: transactions.SnapshotIsolation, Order: transactions.RealTime}) {
		checkers = append(checkers, Checker{"linearizable", func(ctx context.Context, ops []linearizability.Operation) linearizability.Finding {
			return linearizableBanks(ctx, ops, o.Limits)
		}})
	}
	return checkers, nil
}

func linearizableBanks(ctx context.Context, ops []linearizability.Operation, limits linearizability.Options) linearizability.Finding {
	ops = slices.DeleteFunc(slices.Clone(ops), func(op linearizability.Operation) bool {
		return op.Kind == "read" && op.Outcome != linearizability.OK // it has no result to check
	})
	for i := range ops {
		if op := &ops[i]; op.Kind == "read" && op.Got != nil {
			if balances, ok := bank.Decode(*op.Got); ok {
				op.Got = linearizability.Value(bank.Encode(balances)) // the model compares text, and a client may write spaces
			}
		}
	}
	return linearizability.CheckModel(ctx, ops, porcupine.Model{
		Init: func() any { return "" },
		Step: func(state, input, output any) (bool, any) {
			op := input.(linearizability.Operation)
			next, want := bank.Apply(state.(string), string(op.Kind), op.Value)
			r := output.(linearizability.Result)
			return r.Outcome != linearizability.OK || (want == nil) == (r.Got == nil) && (want == nil || *want == *r.Got), next
		},
	}, limits)
}

// ledger is what each read of a bank must show.
type ledger struct {
	credit   bool // a balance may be negative
	accounts int  // 0 if the number is not known
	known    bool // false until a read has shown the total
	total    int64
}

// check goes on after a read that it cannot understand, because a later read can still prove a violation.
func (b *ledger) check(ops []linearizability.Operation, f *findings) {
	var first *linearizability.Operation // the read that showed the total
	for i := range ops {
		op := &ops[i]
		if op.Kind != "read" || op.Outcome != linearizability.OK {
			continue
		}
		balances, err := accounts(op.Got)
		if err != nil {
			f.unclear = fmt.Sprintf("%s: %v", op.Says(), err)
			continue
		}
		f.reads++
		sum, before := int64(0), len(f.found)
		for account, balance := range sorted.All(balances) {
			if balance == nil {
				f.add("nil-balance", op, nil, "%s: account %s has no balance", op.Name(), account)
				break
			}
			sum += *balance
		}
		switch {
		case len(f.found) > before:
			continue
		case b.accounts > 0 && len(balances) != b.accounts:
			f.add("wrong-accounts", op, nil, "%s: the list must have %d balances, one for each account", op.Says(), b.accounts)
		case !b.known:
			first, b.known, b.total = op, true, sum
		case sum != b.total && first != nil:
			f.add("wrong-total", op, []*linearizability.Operation{first}, "%s: the total is %d, but in %s it was %d", op.Name(), sum, first.Name(), b.total)
		case sum != b.total:
			f.add("wrong-total", op, nil, "%s: the total is %d, but must be %d", op.Says(), sum, b.total)
		}
		for account, balance := range sorted.All(balances) {
			if *balance < 0 && !b.credit {
				f.add("negative-balance", op, nil, "%s: the balance of account %s is %d", op.Name(), account, *balance)
			}
		}
	}
}

// absent matches a balance of nil, which the reader of other tools keeps as a word or as a string.
var absent = regexp.MustCompile(`([:,\[])\s*("nil"|nil)(\s*[^:\s])`)

// accounts reads the balances from a JSON object, or from an array whose positions are the names of the accounts. A read of nothing has no
// accounts, so its total is 0.
func accounts(got *string) (map[string]*int64, error) {
	if got == nil {
		return nil, nil
	}
	text := *got
	for absent.MatchString(text) { // neighbours share a comma
		text = absent.ReplaceAllString(text, "${1}null$3")
	}
	if named, ok := parse[map[string]*int64](text); ok {
		return named, nil
	}
	list, ok := parse[[]*int64](text)
	if !ok {
		return nil, errors.New("the result must be a map of accounts and whole numbers, or a JSON array of whole numbers")
	}
	named := map[string]*int64{}
	for i, balance := range list {
		named[strconv.Itoa(i)] = balance
	}
	return named, nil
}
