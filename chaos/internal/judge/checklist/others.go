package checklist

// Other is a row of `raftlab list checks` for checks that a workload or an application brings along.
type Other struct {
	Names   []string
	FailsIf string
}

// Others only explains these checks. No verdict depends on it.
var Others = []Other{
	{Names: []string{"linearizable"},
		FailsIf: "`registers`, `sessions`, `bank` (unless `--level` allows stale reads): no order of the operations explains all replies"},
	{Names: []string{"lists are linearizable"},
		FailsIf: "`lists`: a read misses an element, repeats it, moves it, or is stale"},
	{Names: []string{"sets are linearizable"},
		FailsIf: "`sets`: a read misses an element, or is stale"},
	{Names: []string{"first in, first out, each element at most once"},
		FailsIf: "`queue`: an element is lost, duplicated or reordered"},
	{Names: []string{"no write is lost or invented", "no element is lost", "no element is lost or invented", "counter"},
		FailsIf: "the history breaks the model of the run, or the nodes do not converge"},
	{Names: []string{"one holder at a time"},
		FailsIf: "`lock`: two clients held the same lock, a holder lost it early, a fencing token did not grow, or the resource accepted an old" +
			" token"},
	{Names: []string{"streams have all events in order"},
		FailsIf: "`watch`: a stream misses, repeats, moves, tears or invents an event, reports progress too early, sends a wrong state, or " +
			"hangs"},
	{Names: []string{"the past does not change"},
		FailsIf: "`versions`: a read does not fit the changes up to its position, shows a failed change, or takes an old position for the " +
			"present"},
	{Names: []string{"keys expire on time"},
		FailsIf: "`lease`: a key is gone early, comes back, or stays much too long"},
	{Names: []string{"ids are unique"},
		FailsIf: "`ids`: two operations returned the same id"},
	{Names: []string{"money is conserved"},
		FailsIf: "`bank`: a read returned a wrong sum or a negative balance"},
	{Names: []string{"strictly serializable"},
		FailsIf: "`transactions`, `registers-txn`, `long-fork`, `write-skew`: no order of the transactions explains what they read. With " +
			"`--level`, the check has the name of that level, and allows the anomalies that the level allows"},
	{Names: []string{Function("NAME")},
		FailsIf: "an operation type, such as `cas`, worked earlier but then fails for longer than the time limit with no fault active, on one node or all"},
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
