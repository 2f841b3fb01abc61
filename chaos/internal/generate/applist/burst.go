package applist

import (
	"fmt"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/wire/burst"
	"raftlab/chaos/internal/wire/steps"
)

const (
	// BurstLane keeps the data and the used quotas of a burst from other entries.
	BurstGroup = "burst"
	// burstTakes estimates the burst of a correct application.
	burstTakes = time.Minute

	// floodCost is the CPU time that the requests of a flood should need. The other copies of a hunt share the machine with them.
	floodCost = 10 * time.Second
	// messageCost is a rough CPU time for each message of a request.
	messageCost = 2500 * time.Microsecond
)

// bursts returns the one entry that overloads the application. The heaviest load gets no more requests at once than from busy-stop.
func (l *List) bursts() []ledger.Entry {
	own := l.subject.Load
	if !l.loaded() || own.Clients == 1 {
		return nil
	}

	limits := burst.Usual
	limits.Requests = min(limits.Requests, int(floodCost/l.requestCost()))
	if own.Rate > 0 {
		limits.Requests = min(limits.Requests, int(own.Rate*burst.RequestsPerRate))
	}
	limits.Requests = max(limits.Requests, crowdClients)
	if own.Clients > 0 {
		limits.Clients = min(limits.Clients, own.Clients)
	}

	params := []string{fmt.Sprint("requests=", limits.Requests), fmt.Sprint("clients=", min(limits.Clients, limits.Requests))}
	e := entry(string(fault.Burst), steps.Load, event(0, time.Second, fault.Burst, fault.All, params...))
	e.RunGroup = BurstGroup
	return []ledger.Entry{e}
}

// requestCost estimates the CPU time of the heaviest request. In virtual time, computing takes no time, so only the messages tell it.
func (l *List) requestCost() time.Duration {
	cost := messageCost
	for _, request := range l.Steps().Requests {
		cost = max(cost, time.Duration(len(request.Steps)+request.Varying)*messageCost)
		if !l.subject.Virtual {
			cost = max(cost, request.Took)
		}
	}
	return cost
}
