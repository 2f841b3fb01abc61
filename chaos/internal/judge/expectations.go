package judge

import (
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/expected"
	"raftlab/chaos/internal/record"
)

// expectations implements check.Expectations. It enters each answer of the table in the ledger of the run.
type expectations struct {
	table  expected.Table
	ledger *expected.Ledger
}

func (e expectations) Rule(violations ...check.Violation) (rulings []check.Ruling) {
	for _, v := range violations {
		rulings = append(rulings, e.table.Apply(v, e.ledger)...)
	}
	return rulings
}

func (e expectations) FirstUnexpected(violations []check.Violation) (check.Violation, bool) {
	for _, v := range violations {
		if failed, fails := check.FirstFailure(e.Rule(v)); fails {
			return failed, true
		}
	}
	return check.Violation{}, false
}

func (e expectations) Tolerated() []record.Excuse { return e.ledger.Excuses }

func (e expectations) Warn(warnings ...check.Warning) {
	for _, w := range warnings {
		e.ledger.Warn(w)
	}
}
