// Package transactions finds out which isolation level a database really keeps. It is for users: begin with [History.Add] for each
// transaction that a client sent, with the results that it received, and then call [Check].
//
//	h := &transactions.History{}
//	h.Add(transactions.Transaction{ID: 1, Process: 1, Call: 1, Return: 4, Outcome: transactions.Committed, Operations: ...})
//	r, err := transactions.Check(ctx, h)
//	r.Holds(transactions.Plain) // such as ReadCommitted
//	r.Anomalies[0].Explanation  // T12 read x before T15 changed it, and y after. ...
//
// The clients append unique elements to lists, or write unique values to registers, so that each read shows which writes it saw. The
// checker derives from the reads which transaction must come before which one. A level is broken if these dependencies form a cycle
// that the level forbids, and it holds if an order of the writes exists without such a cycle. So a violation is never a guess.
//
// The files follow the steps of the checker:
//
//	history.go                          keeps the transactions in little memory
//	versions.go, lists.go, registers.go find the versions of each key, and who read them
//	graph.go, peel.go                   derive the dependencies, and look for cycles in linear time
//	components.go, cycles.go            find a shortest cycle
//	decide.go, pairs.go, schedule.go    search for an order of the writes that the reads leave open
//	likely.go, limits.go                give this search its first order, and its budget
//	check.go, explain.go, draw.go       decide all levels, and explain the result
//
// The search counts its steps, so its result is the same on each machine. The tests compare all 15 levels with a search over all orders of
// small random histories.
//
// README.md lists the levels, the anomalies and the limits.
package transactions
