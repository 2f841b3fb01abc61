// Package mergedread has what the client and the nodes must agree on about reads that share a request. openapi.json describes the same.
//
// The request is a transaction of gets with the parameter Parameter. Its reply stays small, so it needs no memory from a budget, waits for
// no other reply, and keeps no caller waiting for the value of another. The node omits the values that don't fit, largest first, and their
// callers read them with requests of their own. A node before 0.5.0 refuses the parameter.
package mergedread

const (
	// Parameter is the query parameter of POST /v1/txn that allows a node to omit values.
	Parameter = "omit_large"
	// ReplyBytesMax is the size that no value makes a reply exceed.
	ReplyBytesMax = 16<<10 - 1
	// ValueBytesMax is the size of the largest value in a reply. For a larger one, JSON costs more than a request of its own.
	ValueBytesMax = 4 << 10
)
