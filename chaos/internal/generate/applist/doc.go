// Package applist makes the list of an application: each fault at each service, link and step.
//
//	list, err := applist.New(subject)
//
// An application has no leader and no majority, and few enough services that a hunt can try each fault at each of them. Most of its bugs
// need only one fault. So a hunt first goes through the entries, and draws only then.
//
// The entries at services and links are in entries.go, and those at steps in trials.go and classes.go. The names of their faults (names.go)
// also serve a single run and the hunt of a cluster (spelling.go).
//
// # The fault second-copy
//
// If a service has one container, the lab adds another for the time of the fault, with the same names in the network. It holds back each of
// the first six writes of the service, so that the other container can take the same job. Then one container gets its stop signal while it
// works on a request, and starts again.
//
// A hunt tries a service without replicas only with --for or --faults second-copy. A service is not covered if it has a fixed port, address
// or container_name, has a writable volume of its own, writes to no other service, or only passes requests on.
package applist
