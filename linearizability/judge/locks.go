package judge

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"raftlab/internal/history/calls"
	"raftlab/internal/sorted"
	"raftlab/linearizability"
)

// grant is a successful acquire or await. The client certainly holds the lock from its return until the client calls release or the lease
// expires. A lease can start as early as the call that grants or renews it, so its time counts from there.
type grant struct {
	op      *operation
	token   int
	renewed *operation // the grant or the successful renewal whose lease ends last
	lease   time.Duration
	until   time.Duration // the client holds the lock until then on each clock
}

// locks checks that each lock has at most one holder, and that clients get a lock that has none.
func locks(ctx context.Context, history []operation, f *findings) int {
	free := newFreeLocks(history)
	keys := f.eachKey(ctx, history, func(ops []operation, f *findings) {
		grants := lockKey(ops, f)
		if f.unclear == "" {
			free.check(ops, grants, f)
		}
	})
	free.checkMissedTurns(history, f)
	return keys
}

// lockKey checks that two clients never hold the lock at the same time, that a holder keeps it for its lease, and that a resource
// accepts no token after a higher one.
func lockKey(ops []operation, f *findings) []*grant {
	grants, byToken := grantsOf(ops, f)
	released := map[int]time.Duration{}
	var refused, written, renewed []linearizability.Placed // with the token as the position
	for i := range ops {
		op := &ops[i]
		token := tokenOf(op)
		hold, _ := calls.Parse[calls.Hold](op.Value)
		switch g := byToken[token]; {
		case op.Kind == "release" && op.Outcome != linearizability.Failed:
			released[token] = min(op.Call, cmp.Or(released[token], never))
		case op.Outcome != linearizability.OK || op.Kind != calls.Renew && op.Kind != calls.FencedWrite:
		case !f.agreed(op):
			refused = append(refused, linearizability.Placed{Op: op, Position: token})
		case op.Kind == calls.FencedWrite:
			written = append(written, linearizability.Placed{Op: op, Position: token})
		default:
			renewed = append(renewed, linearizability.Placed{Op: op, Position: token})
			if g != nil && op.Call+surely(milliseconds(hold.Lease)) > g.renewed.Call+surely(g.lease) {
				g.renewed = op
				g.lease = milliseconds(hold.Lease)
			}
		}
	}
	if f.unclear != "" {
		return nil
	}
	for _, g := range grants {
		g.until = g.renewed.Call + surely(g.lease)
		if f.timersChanged {
			g.until = g.renewed.Call // the lock was still held when the renewal began
		}
		g.until = min(g.until, cmp.Or(released[g.token], never))
	}
	oneHolder(grants, f)
	lateRenewals(ops, byToken, renewed, f)
	foreignRenewals(grants, byToken, renewed, f)
	for _, p := range refused {
		if g := byToken[p.Position]; g != nil && g.op.Before(p.Op) && p.Op.Return < g.until {
			f.add("early-expiry", p.Op, []*operation{g.renewed}, "a holder lost its lock early: %s was refused %v before the end of the %v that %s had promised",
				brief(p.Op), (g.renewed.Call + g.lease - p.Op.Return).Round(time.Millisecond), g.lease, brief(g.renewed))
		}
	}
	linearizability.OutOfOrder(written, func(earlier, later linearizability.Placed) {
		f.add("unfenced-write", later.Op, []*operation{earlier.Op}, "the resource accepted an old token: %s succeeded, although %s had succeeded %s earlier",
			later.Op.Name(), earlier.Op.Name(), earlier.Op.Gap(later.Op))
	})
	return grants
}

// lateRenewals finds successful renewals of a token that had certainly lost the lock before their call: its release had succeeded, a
// renewal was refused, or a higher token had held the lock. No clock is needed for this. The end of a lease proves nothing, because a store may keep a lock longer.
func lateRenewals(ops []operation, byToken map[int]*grant, renewed []linearizability.Placed, f *findings) {
	proofs := map[*operation]*operation{} // by renewal

	holders := slices.Clone(renewed) // a renewal also shows a holder whose grant has an unknown outcome
	for token, g := range sorted.All(byToken) {
		holders = append(holders, linearizability.Placed{Op: g.op, Position: token})
	}
	linearizability.OutOfOrder(holders, func(earlier, later linearizability.Placed) { proofs[later.Op] = earlier.Op })

	losses := firstLosses(ops, holders)
	for _, renewal := range renewed {
		proof, shows := proofs[renewal.Op], "had shown a holder with a higher token"
		if loss := losses[renewal.Position]; loss != nil && loss.Before(renewal.Op) {
			proof, shows = loss, "had freed the lock"
			if loss.Kind == calls.Renew {
				shows = "was refused"
			}
		}
		if proof != nil {
			f.add("revived-lease", renewal.Op, []*operation{proof}, "a lost lock was renewed: %s succeeded, although %s %s %s earlier",
				brief(renewal.Op), brief(proof), shows, proof.Gap(renewal.Op))
		}
	}
}

// firstLosses returns for each token the successful release or the refused renewal that returned first. It counts only if one of the
// `holders` has shown before that the token was granted.
func firstLosses(ops []operation, holders []linearizability.Placed) map[int]*operation {
	held := map[int]*operation{}
	for _, holder := range holders {
		held[holder.Position] = firstReturn(held[holder.Position], holder.Op)
	}

	first := map[int]*operation{}
	for i := range ops {
		op := &ops[i]
		isRefused := output(op) == "false"
		isLoss := op.Kind == "release" && !isRefused || op.Kind == calls.Renew && isRefused
		if op.Outcome != linearizability.OK || !isLoss {
			continue
		}

		token := tokenOf(op)
		if grant := held[token]; grant != nil && grant.Return <= op.Call {
			first[token] = firstReturn(first[token], op)
		}
	}
	return first
}

// tokenOf returns the token that a release, a renewal or a fenced write names.
func tokenOf(op *operation) int {
	if op.Kind == calls.Renew {
		hold, _ := calls.Parse[calls.Hold](op.Value)
		return int(hold.Token)
	}
	token, _ := strconv.Atoi(op.Value)
	return token
}

// foreignRenewals finds successful renewals of a token without a known grant, while another token certainly held the lock.
func foreignRenewals(grants []*grant, byToken map[int]*grant, renewed []linearizability.Placed, f *findings) {
	earlier := slices.SortedFunc(slices.Values(grants), func(a, b *grant) int { return cmp.Compare(a.op.Return, b.op.Return) })
	holder := &grant{} // has the lease that ends last, of all leases granted before the renewal began
	for _, renewal := range renewed {
		for ; len(earlier) > 0 && earlier[0].op.Before(renewal.Op); earlier = earlier[1:] {
			if earlier[0].until > holder.until {
				holder = earlier[0]
			}
		}

		if byToken[renewal.Position] == nil && renewal.Op.Return < holder.until {
			f.add("two-holders", renewal.Op, []*operation{holder.op},
				"two clients hold the lock: %s succeeded, although %s, and that lease was neither released nor expired",
				brief(renewal.Op), holder.says())
		}
	}
}

// grantsOf returns the grants in the order of their calls, and checks that their tokens are unique and grow.
func grantsOf(ops []operation, f *findings) (grants []*grant, byToken map[int]*grant) {
	byToken = map[int]*grant{}
	var order []linearizability.Placed
	for i := range ops {
		op := &ops[i]
		if op.Kind != "acquire" && op.Kind != calls.Await || op.Outcome != linearizability.OK || op.Got == nil {
			continue
		}
		token, err := strconv.Atoi(*op.Got)
		if err != nil {
			f.unclear = fmt.Sprintf("%s: a fencing token must be a whole number", op.Says())
			return nil, nil
		}
		lease, _ := calls.Parse[calls.Number](op.Value)
		if op.Kind == calls.Await {
			hold, _ := calls.Parse[calls.Hold](op.Value)
			lease = hold.Lease
		}
		g := &grant{op: op, token: token, renewed: op, lease: milliseconds(lease)}
		if first := byToken[token]; first != nil {
			f.add("duplicate-token", op, []*operation{first.op}, "%s, and %s too: a fencing token must be unique", first.says(), g.says())
		}
		byToken[token], grants, order = g, append(grants, g), append(order, linearizability.Placed{Op: op, Position: token})
	}
	linearizability.OutOfOrder(order, func(earlier, later linearizability.Placed) {
		f.add("falling-token", later.Op, []*operation{earlier.Op}, "%s returned %d, although %s returned %d (%s earlier): fencing tokens must grow",
			brief(later.Op), later.Position, brief(earlier.Op), earlier.Position, earlier.Op.Gap(later.Op))
	})
	return grants, byToken
}

func (g *grant) says() string { return fmt.Sprintf("%s returned %d", brief(g.op), g.token) }

// oneHolder finds grants during the lease of another client. If two calls overlap, as those of waiters do, the later return can belong to the
// earlier grant. Then both leases must still run at this return.
func oneHolder(grants []*grant, f *findings) {
	report := func(g, holder *grant) {
		when, others := "", []*operation{holder.op}
		if holder.op.Before(g.op) {
			when = " (" + holder.op.Gap(g.op) + " earlier)"
		}
		state := "that lease was neither released nor expired"
		if holder.renewed != holder.op {
			state, others = brief(holder.renewed)+" confirmed that lease", append(others, holder.renewed)
		}
		f.add("two-holders", g.op, others, "two clients hold the lock: %s, although %s%s, and %s", g.says(), holder.says(), when, state)
	}
	byReturn := slices.SortedFunc(slices.Values(grants), func(a, b *grant) int { return cmp.Compare(a.op.Return, b.op.Return) })
	reported, holder := map[*grant]bool{}, &grant{} // the holder has the lease that ends last, of all leases granted before g.op began
	earlier := byReturn
	for _, g := range grants {
		for ; len(earlier) > 0 && earlier[0].op.Before(g.op); earlier = earlier[1:] {
			if earlier[0].until > holder.until {
				holder = earlier[0]
			}
		}
		if reported[g] = g.op.Return < holder.until; reported[g] {
			report(g, holder)
		}
	}
	holder = &grant{}
	for _, g := range byReturn {
		if !reported[g] && g.op.Return < min(holder.until, g.until) {
			report(g, holder)
		}
		if g.until > holder.until {
			holder = g
		}
	}
}
