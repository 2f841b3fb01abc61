package checklist

// Other is a row of `raftlab list checks` for checks that a workload or an application brings along.
type Other struct {
	Names    []string
	Headline string // for a violation without a pattern; the checks of an application have their own titles
	FailsIf  string
}

// Trees is the name of the check of the workload trees.
const Trees = "each reply fits its log index"

// Others only explains these checks. No verdict depends on it.
var Others = []Other{
	{Names: []string{"linearizable"},
		Headline: "No order of the operations explains the replies.",
		FailsIf:  "`registers`, `sessions`, `bank` (unless `--level` allows stale reads): no order of the operations explains all replies"},
	{Names: []string{"lists are linearizable"},
		Headline: "A read of a list missed, repeated or moved an element.",
		FailsIf:  "`lists`: a read misses an element, repeats it, moves it, or is stale"},
	{Names: []string{"sets are linearizable"},
		Headline: "A read of a set missed an element.",
		FailsIf:  "`sets`: a read misses an element, or is stale"},
	{Names: []string{"first in, first out, each element at most once"},
		Headline: "A queue lost, duplicated or reordered an element.",
		FailsIf:  "`queue`: an element is lost, duplicated or reordered"},
	{Names: []string{"no write is lost or invented", "no element is lost", "no element is lost or invented", "counter"},
		Headline: "A write was lost or invented.",
		FailsIf:  "the history breaks the model of the run, or the nodes do not converge"},
	{Names: []string{"one holder at a time"},
		Headline: "A lock did not exclude other clients.",
		FailsIf: "`lock`: two clients held the same lock, a holder lost it early, a fencing token did not grow, or the resource accepted an old" +
			" token"},
	{Names: []string{"streams have all events in order"},
		Headline: "A watcher missed, repeated or reordered an event.",
		FailsIf: "`watch`: a stream misses, repeats, moves, tears or invents an event, reports progress too early, sends a wrong state, or " +
			"hangs"},
	{Names: []string{"the past does not change"},
		Headline: "A read of an old version returned the wrong data.",
		FailsIf: "`versions`: a read does not fit the changes up to its position, shows a failed change, or takes an old position for the " +
			"present"},
	{Names: []string{Trees},
		Headline: "A reply contradicts the writes before its log index.",
		FailsIf:  "`trees`: a write is lost or applied twice, a rejected write takes effect, a read is stale, or a retry gets another reply"},
	{Names: []string{"keys expire on time"},
		Headline: "A key expired at the wrong time.",
		FailsIf:  "`lease`: a key is gone early, comes back, or stays much too long"},
	{Names: []string{"ids are unique"},
		Headline: "Two operations returned the same id.",
		FailsIf:  "`ids`: two operations returned the same id"},
	{Names: []string{"money is conserved"},
		Headline: "The balances add up to the wrong total.",
		FailsIf:  "`bank`: a read returned a wrong sum or a negative balance"},
	{Names: []string{"strictly serializable"},
		Headline: "No order of the transactions explains what they read.",
		FailsIf: "`transactions`, `registers-txn`, `long-fork`, `write-skew`: no order of the transactions explains what they read. With " +
			"`--level`, the check has the name of that level, and allows the anomalies that the level allows"},
	{Names: []string{Function("NAME")},
		Headline: "One type of operation stopped working.",
		FailsIf:  "an operation type, such as `cas`, worked earlier but then fails for longer than the time limit with no fault active, on one node or all"},
	{Names: []string{"data"},
		FailsIf: "never; an application without invariants lists it as not covered. Each invariant, service and " +
			"load is a check of its own"},
	{Names: []string{"SERVICE does not crash with CRASH"},
		FailsIf: "a service crashes, or logs a Go runtime error. Each distinct crash is a check of its own, named " +
			"by its signal, or by the first words of its message and its function"},
	{Names: []string{"accepted work is done"},
		FailsIf: "a request to an application succeeded, but its usual writes never follow"},
	{Names: []string{"work is done once"},
		FailsIf: "a request to an application stored its work twice, and that work is not idempotent"},
	{Names: []string{"the application catches up"},
		FailsIf: "after a burst, the backlog does not shrink under a load that the application can handle" +
			" otherwise"},
	{Names: []string{"a replica of SERVICE stops without a loss"},
		FailsIf: "in three out of three stops, a replica drops a request that it accepted " +
			"from another service"},
	{Names: []string{"writes were repeated"},
		FailsIf: "never; the verdict is UNKNOWN if no repeated write of the workload `sessions` succeeded"},
}
