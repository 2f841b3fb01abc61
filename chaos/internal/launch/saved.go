package launch

import (
	"cmp"
	"io"
	"os"
	"regexp"
	"strings"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/applist"
	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/retest"
	"raftlab/chaos/schedule"
	"raftlab/internal/harness/mixed"
)

// This file completes a request from its schedule file or its scenario.

// readSchedule reads the file that --schedule names, if any.
func (r *Request) readSchedule() (s schedule.Schedule, _ error) {
	if r.ScheduleFile == "" {
		return s, nil
	}
	file, err := os.Open(r.ScheduleFile)
	if err != nil {
		return s, usage("--schedule: %w", err)
	}
	defer file.Close()
	if s, err = r.parseSchedule(file); err != nil {
		return s, usage("--schedule %s: %w", r.ScheduleFile, WithoutPrefix(err))
	}
	return s, nil
}

// earlierFinding matches the schedule of a finding in virtual time as the releases without the line `seeds` have saved it: one comment
// with its title, the seed, and a limit. The comment of a dry run is a command with --seed.
var earlierFinding = regexp.MustCompile(`^# (.+)\nseed \d+\r?\n[^#]*\nlimit `)

// parseSchedule reads a schedule, and applies the lines that a hunt adds when it saves a finding.
func (r *Request) parseSchedule(file io.Reader) (schedule.Schedule, error) {
	var text strings.Builder
	s, err := schedule.ParseSchedule(io.TeeReader(file, &text))
	if err != nil {
		return s, err
	}

	title := earlierFinding.FindStringSubmatch(text.String())
	if title != nil && !strings.Contains(title[1], " --seed ") && s.Check == "" {
		s.Seeds = cmp.Or(s.Seeds, retest.GuardSeeds)
	}
	if s.Seeds > 0 && s.Limit > 0 { // shrinking may have cut the run at its violation, and a run that reaches its limit cannot pass
		s.Limit = max(s.Limit, swarm.LimitOf(s, 0))
	}

	if len(s.Needs) > 0 {
		s.Seeds = cmp.Or(s.Seeds, 1)
	}

	r.Model = cmp.Or(r.Model, s.Model)
	s.Model = ""
	return s, nil
}

// completeLoad takes from the schedule file or the scenario those values of the load that the request leaves open.
func (r *Request) completeLoad(s schedule.Schedule) {
	if !r.ExactWorkload {
		r.Workload = cmp.Or(s.Workload, r.Workload)
	}
	r.OperationTimeout = cmp.Or(r.OperationTimeout, r.standardTimeout())

	load := r.standardLoad(s)
	r.Clients = cmp.Or(r.Clients, load.Clients)
	r.Keys = cmp.Or(r.Keys, load.Keys)
	r.Rate = cmp.Or(r.Rate, load.Rate)
	r.ValueSize = cmp.Or(r.ValueSize, load.ValueSize)

	if !r.ExactNodes && r.Nodes != 0 { // zero if the nodes belong to the user
		r.Nodes = cmp.Or(s.Nodes, r.Nodes)
	}
	if r.AtLeader == 0 && !r.ExactAtLeader {
		r.AtLeader = load.AtLeaderOf(r.Clients)
	}
}

// standardLoad returns the load of the schedule file or of the scenario. The loads of the scenarios are for raftd, so another
// store gets the smaller default load. The same share of the clients then queries only the leader.
func (r *Request) standardLoad(s schedule.Schedule) schedule.Load {
	if r.Workload == mixed.Name {
		return mixedLoad
	}

	planned := s.Load.Or(applist.LoadFor(humanize.SplitList(r.Faults, fault.NodeName)))
	a, _ := findAdapter(r.System) // findSystem reports an error
	if a.isApplication() {
		return planned.Or(application.Load)
	}
	if r.ScheduleFile != "" || r.Faults != "" {
		return planned.Or(schedule.DefaultLoad)
	}

	scenario, _ := scenarios.Named(r.Scenario) // makeSchedule reports an unknown scenario
	load := scenario.Load()
	isForeign := r.Client != "" || a.folder != nil
	if isForeign && !scenario.IsHunted() {
		share := load.AtLeaderOf(schedule.DefaultLoad.Clients)
		load = schedule.DefaultLoad
		load.AtLeader = share
	}
	return load
}
