package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"raftlab/linearizability"
)

// lockKey checks that two clients never hold the lock at the same time. A client holds the lock from the return of its acquire
// until it calls release or the lease expires. The lease can start as early as the call of acquire, so lockKey counts from there.
func lockKey(ops []linearizability.Operation, f *findings) {
	type grant struct {
		op    *linearizability.Operation
		token int
		until time.Duration
	}
	released := map[string]time.Duration{}
	for _, op := range ops {
		if at, known := released[op.Value]; op.Kind == "release" && op.Outcome != linearizability.Failed && (!known || op.Call < at) {
			released[op.Value] = op.Call
		}
	}
	var grants []grant
	var order []linearizability.Placed
	tokens := map[int]*linearizability.Operation{}
	for i := range ops {
		op := &ops[i]
		if op.Kind != "acquire" || op.Outcome != linearizability.OK || op.Got == nil {
			continue
		}
		token, err := strconv.Atoi(*op.Got)
		if err != nil {
			f.unclear = fmt.Sprintf("%s: a fencing token must be a whole number", op.Says())
			return
		}
		if first := tokens[token]; first != nil {
			f.add("duplicate-token", op, nil, "%s, and %s too: a fencing token must be unique", first.Says(), op.Says())
		}
		tokens[token] = op
		lease, _ := strconv.Atoi(op.Value)
		until := op.Call + time.Duration(lease)*time.Millisecond
		if at, known := released[*op.Got]; known {
			until = min(until, at)
		}
		grants, order = append(grants, grant{op, token, until}), append(order, linearizability.Placed{Op: op, Position: token})
	}
	linearizability.OutOfOrder(order, func(earlier, later linearizability.Placed) {
		f.add("falling-token", later.Op, nil, "%s, although %s (%s earlier): fencing tokens must grow", later.Op.Says(), earlier.Op.Says(), earlier.Op.Gap(later.Op))
	})
	byReturn := slices.SortedFunc(slices.Values(grants), func(a, b grant) int { return cmp.Compare(a.op.Return, b.op.Return) })
	var holder grant // has the lease that ends last, of all leases granted before g.op began
	for _, g := range grants {
		for len(byReturn) > 0 && byReturn[0].op.Return < g.op.Call {
			if byReturn[0].until > holder.until {
				holder = byReturn[0]
			}
			byReturn = byReturn[1:]
		}
		if g.op.Return < holder.until {
			f.add("two-holders", g.op, nil, "two clients hold the lock: %s, although %s (%s earlier), and that lease was neither released nor expired",
				g.op.Says(), holder.op.Says(), holder.op.Gap(g.op))
		}
	}
}
