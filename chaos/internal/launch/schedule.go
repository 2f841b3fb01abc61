package launch

import "raftlab/chaos/schedule"

// This file gives a plan its schedule: the composer drafts one, and the project and the backend drop or change the faults that don't fit
// their nodes. It sets Plan.Schedule, Scenario, Unsupported and origin, and tells the project which faults are planned.

// LoadedSchedule returns the schedule with the number of clients, the keys and the rate that this run really has. Plan.Schedule has those
// of the schedule file, which flags can override.
func (p *Plan) LoadedSchedule() schedule.Schedule {
	s := p.Schedule
	s.Load = schedule.Load{Clients: p.Clients, Keys: p.Keys, Rate: p.Rate, AtLeader: p.AtLeader, ValueSize: p.ValueSize}
	standard := p.standardLoad(p.Schedule)
	s.Load.Calm = s.Load.Or(standard).Calm
	s.Load.Readers = standard.Readers
	if s.Workload != "" {
		s.Workload = p.Workload
	}
	if s.Nodes != 0 {
		s.Nodes = p.Nodes
	}
	return s
}

// makeSchedule sets the schedule. It returns an error if the schedule doesn't fit the nodes, or if a fault in --faults is not possible.
func (p *Plan) makeSchedule(seed uint64) error {
	c := composer{Request: p.Request, seed: seed, able: p.able, system: p.opener.open("", ""), notPromised: p.notPromised}
	if p.Application() {
		c.application = p.application().shownBy(nil, p.NodeNames())
	}
	if p.Virtual() && p.adapter.folder != nil {
		c.Nodes = len(p.NodeNames())
	}
	d, err := c.compose(p.Schedule)
	if err != nil {
		return err
	}
	p.Scenario = c.Scenario
	p.origin = d.origin

	hasOldBuild := p.OldBinary != "" || p.OldImage != ""
	if !d.Upgrades() && hasOldBuild && !p.Reused {
		return usage("--binary-old and --image-old need a schedule with an upgrade fault, but %s has none; "+
			"use the rolling-upgrade scenario", p.Scenario)
	}

	p.project.fitSpares(d)
	if err := p.project.fitRunning(d); err != nil {
		return err
	}
	if err := p.adopt(d); err != nil || p.Faults == "" {
		return err
	}

	// A scenario leaves out what is impossible, but the user has asked for each fault in --faults.
	for _, f := range d.asked {
		if err := p.able.check(f, c.system); err != nil {
			return err
		}
	}
	if d.asked == nil {
		return p.refuseImpossible()
	}
	return nil
}

// adopt lets the backend fit the draft to its nodes, and stores the result in p.Schedule, p.Unsupported and p.project.events.
func (p *Plan) adopt(d *draft) error {
	p.project.events = d.Events
	err := p.backend.fits(p, d)
	p.Schedule = d.Schedule
	p.project.events = d.Events // without those that were dropped
	p.Unsupported = d.unsupported
	return err
}

// refuseImpossible returns an error if the schedule has a fault that the backend or the system does not support.
func (p *Plan) refuseImpossible() error {
	system := p.opener.open("", "")
	for _, e := range p.Schedule.Events {
		if err := p.able.check(e.Fault, system); err != nil {
			return err
		}
	}
	return nil
}
