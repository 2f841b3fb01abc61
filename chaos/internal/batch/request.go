package batch

import (
	"fmt"

	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/chaos/internal/launch"
)

// Request asks for one run. Of and Simulator fill it in, and a caller may then change its words.
type Request struct {
	Name    string // of the row and of its test case, so it has no seed and no time
	Does    string // a sentence; empty for a schedule of the user
	Subject string // the system
	Where   string // such as "containers" or "virtual time"
	Plan    *launch.Plan

	// Try counts the runs of one plan from 0. A later try resolves the plan again, with TrySeed as its --seed.
	Try     int
	TrySeed *uint64 // nil: the seed in the schedule file, or else a random one

	// SimulatorSeeds is the number of clusters that the simulator runs instead of the plan. It takes the planted bug from the plan.
	SimulatorSeeds int
	// WaitsForEarlier is for a run that computes all the time, and would take the CPU from nodes in real time.
	WaitsForEarlier bool
	// OwnCore is for a run in virtual time, in a process of its own. Such runs take a core each, after the runs that Batch.Parallel counts.
	OwnCore bool
	// InSuite is for a row of `make chaos`. Its reader has not chosen the schedule, so the limits of that stay off the console.
	InSuite bool
	// Skipped says why this machine cannot execute the request. Its row has the verdict NOTHING.
	Skipped string
}

// Of returns the request to execute a plan.
func Of(p *launch.Plan) Request {
	r := Request{Name: p.Scenario, Subject: p.Subject(), Where: p.Where(), Plan: p}
	if p.ScheduleFile == "" && p.Faults == "" && !p.Application() {
		scenario, _ := scenarios.Named(p.Scenario)
		r.Does = scenario.Does
	}
	return r
}

// SeedsMax is the most seeds that one run of the simulator may have.
const SeedsMax = 1_000_000_000

// Simulator returns the request to simulate clusters with consecutive seeds. With --seed n they begin at n * SeedsMax, so different
// values of n share no seed. Without --seed they begin at 0, so one commit always gets the same verdict.
func Simulator(p *launch.Plan, seeds int) Request {
	return Request{
		Name: "simulator", Subject: p.Subject(), Where: "simulator", Plan: p, SimulatorSeeds: seeds, WaitsForEarlier: true,
		Does: "raftd's Raft and storage on simulated disks, clocks and networks, without the HTTP server and the transport",
	}
}

// Seeding says which seeds the tries of a plan have.
type Seeding int

const (
	// NewSeeds gives each try the next seed, but a schedule file keeps a seed that it contains.
	NewSeeds Seeding = iota
	SameSeed
)

// Repeated returns `count` tries of each request. All requests have one try before any has the next.
func Repeated(requests []Request, count int, seeding Seeding) (all []Request) {
	for try := range count {
		for _, r := range requests {
			r.Try = try
			seed := r.Plan.Schedule.Seed
			switch {
			case seeding == SameSeed:
				r.TrySeed = &seed
			case r.Plan.ScheduleFile == "":
				seed = (seed + uint64(try)) % (1 << 63)
				r.TrySeed = &seed
			}
			all = append(all, r)
		}
	}
	return all
}

func (r Request) seed() uint64 {
	switch {
	case r.TrySeed != nil:
		return *r.TrySeed
	case r.SimulatorSeeds > 0 && r.Plan.Seed == "":
		return 0
	case r.SimulatorSeeds > 0:
		return r.Plan.Schedule.Seed * SeedsMax
	}
	return r.Plan.Schedule.Seed
}

// TakePlan gives the request the plan of its try. It is a copy, because a build writes into its plan.
func (r *Request) TakePlan() error {
	own := *r.Plan
	r.Plan = &own
	if r.Try == 0 {
		return nil
	}

	seed := ""
	if r.TrySeed != nil {
		seed = fmt.Sprint(*r.TrySeed)
	}
	again, err := own.WithSeed(seed)
	if err != nil {
		return err
	}
	r.Plan = again
	return nil
}
