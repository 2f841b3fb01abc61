package loadgen

import "testing"

// A client that never fails over queries its node even while the node is isolated. Each node needs such clients, also a new node.
func TestClientsOfADroppedNodeMoveToTheNodeWithTheFewestClients(t *testing.T) {
	h := clientAssignment{of: map[int]string{}}
	members := []string{"n1", "n2", "n3"}
	for client := range 6 { // clients 1, 3 and 5 fail over; clients 0, 2 and 4 do not
		if got := h.find(client, members); got != members[client/2] {
			t.Errorf("client %d begins at node %s, want %s", client, got, members[client/2])
		}
	}
	stay := func(members []string, want ...string) {
		t.Helper()
		for i, node := range want {
			if got := h.find(2*i, members); got != node {
				t.Errorf("with the nodes %v, client %d uses %s, want %s", members, 2*i, got, node)
			}
		}
	}
	stay(members, "n1", "n2", "n3")
	stay([]string{"n1", "n3"}, "n1", "n1", "n3") // n2 was dropped
	stay([]string{"n1", "n3", "n4"}, "n4", "n1", "n3")
	stay([]string{"n1", "n3", "n4", "n5"}, "n4", "n1", "n3") // each client keeps its node, because no node has two clients
}
