package control

import (
	"slices"

	"raftlab/harness"
	"raftlab/internal/sorted"
)

// Accompanied is a Cluster with services that are not nodes, but on which the nodes may depend, such as the etcd in which Patroni
// elects its leader. Faults can hit a service like a node, so the methods of the Cluster that take the name of a node also take the name
// of a service.
type Accompanied interface {
	// Services returns the names of the services that nodes can reach over the network.
	Services() []string
}

// Services returns the services of the cluster that are not nodes: see Accompanied.
func Services(c harness.Cluster) []string {
	if a, ok := c.(Accompanied); ok {
		return a.Services()
	}
	return nil
}

// Bystander is a service that no fault can hit, such as a job that has ended.
type Bystander struct {
	Why string // completes the sentence "no fault can hit it, because"
	Ran bool   // it has a log
}

// Attended is a Cluster that has bystanders.
type Attended interface {
	Bystanders() map[string]Bystander
}

// Bystanders returns the services of the cluster that no fault can hit, by name.
func Bystanders(c harness.Cluster) map[string]Bystander {
	if a, ok := c.(Attended); ok {
		return a.Bystanders()
	}
	return nil
}

// Logged returns the names of all that have a log: the nodes, including dropped ones, and the services.
func Logged(c harness.Cluster) []string {
	names, bystanders := slices.Concat(NamesWithDropped(c), Services(c)), Bystanders(c)
	for name, bystander := range sorted.All(bystanders) {
		if bystander.Ran {
			names = append(names, name)
		}
	}
	return names
}
