// Package operator sends the commands of an administrator, for scheduled faults and for the steps of chains.
//
// A command is an operation: the Log has its call, its answer and what the lab saw of its effect, and the judge evaluates this record.
// Commands may overlap, and their outcome may stay unknown.
//
// Send tries once, and Try also looks for the effect of a transfer or a snapshot. Insist and Complete repeat a command as a competent
// operator does: they wait for a cautious store, and move the leadership away from a leader that does not remove itself. Audit asks the
// nodes whether the acknowledged changes of the members still hold, and AuditAgreement whether they agree with their leader.
// AuditSnapshots and AuditTransfers try whether these commands work again after a heal.
//
// If a removed node exits, the lab restarts it. An added node that already follows the leader has the bound of convergence to become a
// voter. A transfer or a snapshot that is acknowledged but has no effect does not verify its fault.
//
// Some correct stores do the following things by design, so the judge only warns of them:
//
//   - The store acknowledges a snapshot, and takes none.
//   - A learner becomes a voter without the command add.
//   - The store undoes a committed change, although not all its nodes have restarted.
//   - A node with a stale configuration acknowledges a repeated change.
//   - A removed node is a member again after it has restarted.
package operator
