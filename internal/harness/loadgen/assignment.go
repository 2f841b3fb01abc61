package loadgen

import (
	"slices"
	"sync"
)

// clientAssignment distributes the clients of a load evenly over the nodes, even after nodes were added or dropped.
// Clients that fail over and clients that stay at their node are distributed separately, so that each node gets clients
// of both types.
type clientAssignment struct {
	mu sync.Mutex
	of map[int]string
}

// find returns the node of a client. The client keeps its node, unless the node was dropped or another node has fewer
// clients.
func (h *clientAssignment) find(client int, members []string) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	count := map[string]int{} // number of other clients of the same type, by node
	for other, node := range h.of {
		if other != client && other%2 == client%2 {
			count[node]++
		}
	}
	fewest := slices.MinFunc(members, func(a, b string) int { return count[a] - count[b] })
	if now := h.of[client]; !slices.Contains(members, now) || count[now] > count[fewest] {
		h.of[client] = fewest
	}
	return h.of[client]
}
