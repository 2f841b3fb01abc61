package applist

import (
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/wire/steps"
)

// Fault is a fault in the list of an application. Its name is the same in the results, the manual, --faults and --not-promised.
type Fault struct {
	Name, Where, What string
}

const eachConnection = "each connection"

// Faults has all of them.
var Faults = append([]Fault{
	{"kill", "each service", "SIGKILL to all replicas, and a restart after 3 s"},
	{"stop", "each service", "SIGTERM to all replicas, and a restart after 1 s"},
	{"pause", "up to three replicas of each service", "the processes are paused for 5 s"},
	{"new-address", "each server", "a restart with a new IP address"},
	{"long-kill", "each server", "SIGKILL, and a restart after 65 s"},
	{"long-pause", "each service with a load; otherwise each that is not a server", "one replica is paused for 65 s"},
	{"busy-stop", "each service, with a load", "a stop under 24 concurrent requests"},
	{"busy-kill", "each server, with a load", "a pause of 5 s under 24 concurrent requests, and then SIGKILL"},
	{"burst", "the load, unless it has one client", "a short overload; the load then continues, and the backlog must shrink"},
	{secondCopy, "each service with replicas, or without data of its own", "two containers race at each write; then one gets SIGTERM during a request"},

	{"reset", eachConnection, "the connection gets a TCP reset"},
	{"cut", eachConnection, "all packets are dropped for 5 s"},
	{"long-cut", eachConnection, "all packets are dropped for 65 s"},
	{"early-start", eachConnection, "both ends are killed, and the client starts before its server"},
	{"hidden-restart", eachConnection, "the server restarts during a partition, so the client is not notified"},
}, faultsAtSteps()...)

// faultsAtSteps describes the result of strikesAt.
func faultsAtSteps() (all []Fault) {
	for _, t := range steps.Types {
		all = append(all, Fault{t.Name, "steps", t.What})
	}
	return append(all,
		Fault{"step-reset-often", "steps", "ten consecutive requests lose this message to a reset"},
		Fault{"step-long-late", "steps", "the message arrives just after a caller has given up, or after 65 s"})
}

// OwnNames returns the names that only the list of an application has. The others are types of faults too.
func OwnNames() (names []string) {
	for _, f := range Faults {
		if !slices.Contains(fault.Kinds(), fault.Kind(f.Name)) {
			names = append(names, f.Name)
		}
	}
	return names
}
