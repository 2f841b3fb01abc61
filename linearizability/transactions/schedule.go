package transactions

import (
	"container/heap"
	"math"
	"slices"
)

// schedule sorts the nodes of a graph without cycles again, so that the order is close to the order of the calls. Most databases
// commit in about this order, so a reader expects this order of the free versions in an explanation.
//
// A transaction that must precede an early one is itself early: a late read of an old version belongs to the time of the old version.
func (n *nodes) schedule(order []int32) []int32 {
	due := slices.Repeat([]int32{math.MaxInt32}, int(n.total))
	for i, t := range n.byCall {
		due[t], due[n.commits+t] = int32(i), int32(i)
	}
	before := make([]int32, n.total)
	for _, node := range slices.Backward(order) {
		n.successors(node, func(to int32) {
			before[to]++
			due[node] = min(due[node], due[to])
		})
	}
	ready := &queue{due: due}
	for _, node := range order {
		if before[node] == 0 {
			heap.Push(ready, node)
		}
	}
	sorted := make([]int32, 0, len(order))
	for len(ready.nodes) > 0 {
		node := heap.Pop(ready).(int32)
		sorted = append(sorted, node)
		n.successors(node, func(to int32) {
			if before[to]--; before[to] == 0 {
				heap.Push(ready, to)
			}
		})
	}
	return sorted
}

// queue is a heap of nodes, of which the one that is due first comes first.
type queue struct {
	nodes []int32
	due   []int32 // by node
}

func (q *queue) Len() int           { return len(q.nodes) }
func (q *queue) Less(i, j int) bool { return q.due[q.nodes[i]] < q.due[q.nodes[j]] }
func (q *queue) Swap(i, j int)      { q.nodes[i], q.nodes[j] = q.nodes[j], q.nodes[i] }
func (q *queue) Push(node any)      { q.nodes = append(q.nodes, node.(int32)) }
func (q *queue) Pop() any {
	last := q.nodes[len(q.nodes)-1]
	q.nodes = q.nodes[:len(q.nodes)-1]
	return last
}
