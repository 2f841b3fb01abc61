// Package applist makes the list of an application: each fault at each service, link and step.
//
//	list, err := applist.New(subject)
//
// An application has no leader and no majority, and few enough services that a hunt can try each fault at each of them. Most of its bugs
// need only one fault. So a hunt first goes through the entries, and draws only then.
//
// The entries at services and links are in entries.go, and those at steps in trials.go and classes.go. The names of their faults (names.go)
// also serve a single run and the hunt of a cluster (spelling.go).
package applist
