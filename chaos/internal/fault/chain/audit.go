package chain

import (
	"context"
	"slices"
)

// This file looks for damage in the memory of nodes, before a restart or a change of the next round repairs it. Package verdict judges.

// auditMembers is for connected nodes that have caught up.
func (c *Chain) auditMembers(ctx context.Context) { c.operator().AuditAgreement(ctx) }

// auditCommands is for the end of a round. It reports whether the cluster still serves.
func (c *Chain) auditCommands(ctx context.Context) (serves bool) {
	if !c.isWhole(ctx) {
		return true
	}

	sender := c.operator()
	sender.Depose = nil
	mayFailSnapshot := func(s Step) bool { return s.Does == Fail || s.Timed && s.Does == Compact }
	if slices.ContainsFunc(c.plan.Actions(), mayFailSnapshot) {
		sender.AuditSnapshots(ctx, false)
	}

	serves = true
	sender.AuditTransfers(ctx, func(ctx context.Context) bool {
		serves = c.requireProgress(ctx, c.Nodes)
		return serves
	})
	return serves
}
