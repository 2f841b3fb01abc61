package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// row is a bug that a hunt should find.
type row struct {
	name string
	// broken and mended are systems: a project of workshop.folder, and perhaps a variant. Rows may share their mended system.
	broken, mended string
	check          string // matches the check that must fail; empty if any finding counts
	step           string // matches the condition of the step that the finding must name; empty if the bug is not at a step
}

// rows accept each step that is a true cause. For example, orders loses a job whichever message fails after the removal from the queue.
var rows = []row{
	{"orders-lost-job", "orders:lost-job", "orders", "^all orders ship$", `\b(remove|ship-once)\b`},
	{"orders-ships-twice", "orders:ships-twice", "orders", "^shipped once$", `\b(ship|remove)\b`},
	{"orders-dead-connection", "orders:dead-connection", "orders", "^(worker works again|all orders ship)$", ""}, // at any moment
	{"orders-old-address", "orders:old-address", "orders", "", ""},
	{"pq-939", "postgres:pq", "postgres:pq-mended", "^paid once$", `\bINSERT\b`},
	{"pgx-712", "postgres:pgx", "postgres:pgx-mended", "^(the load of api succeeds|api works again)$", `(?i)\bBEGIN\b`},
	{"asynq-55", "asynq", "asynq:mended", "^booked tasks end$", `\bEVAL(SHA)?\b`},
	{"shop-lost-job", "shop:lost-job", "shop", "^paid orders ship$", `\bBRPOP\b|^worker is killed`},
	{"shop-double-charge", "shop:double-charge", "shop", "^charged once$", `\bCOMMIT\b`},
	{"shop-dead-pool", "bare-shop:dead-pool", "bare-shop", "", ""},
	{"rq-580", "rq:plain", "", "^accepted jobs end$", `\bBLPOP\b`}, // Debian 12 has no mended release

	// The same bugs with a load and no invariant.
	{"orders-lost-job-load-only", "load-only-orders:lost-job", "load-only-orders", "^accepted work is done$", `\b(remove|ship-once)\b`},
	{"pq-939-load-only", "postgres:pq-load-only", "postgres:pq-load-only-mended", "^work is done once$", `\bINSERT\b`},
	{"shop-lost-job-load-only", "load-only-shop:lost-job", "load-only-shop", "^accepted work is done$", `\bBRPOP\b|^worker is killed`},
}

func (r row) ofShop() bool { return strings.HasPrefix(r.name, "shop-") }

func (r row) isShownBy(f finding) bool {
	return !f.Faultless && slices.ContainsFunc(f.Checks, regexp.MustCompile(r.check).MatchString)
}

func (r row) isNamedBy(f finding) bool {
	return r.step == "" || regexp.MustCompile(r.step).MatchString(f.Step.Condition)
}

// choose returns the rows with these names, or all that can be hunted.
func choose(names []string, hasShop bool) (chosen []row, err error) {
	if len(names) == 0 {
		return slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return r.ofShop() && !hasShop }), nil
	}

	var known []string
	for _, r := range rows {
		known = append(known, r.name)
	}
	for _, name := range names {
		i := slices.Index(known, name)
		if i < 0 {
			return nil, fmt.Errorf("no row has the name %q; use %s", name, strings.Join(known, ", "))
		}
		if rows[i].ofShop() && !hasShop {
			return nil, fmt.Errorf("the row %s needs -shop", name)
		}
		chosen = append(chosen, rows[i])
	}
	return chosen, nil
}
