package linearizability

// BruteForce is for the tests of package loss, which imports this one.
var BruteForce = bruteForce

// Disturbed returns a small history that was linearizable before one of its operations was changed.
func Disturbed(roll func(n int) int) []Operation {
	ops := legal(roll, shape{operations: 7, spread: 1, unknowns: 20, deletes: 10})
	disturb(roll, ops)
	return ops
}
