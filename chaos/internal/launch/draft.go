package launch

import (
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/schedule"
	"raftlab/internal/harness/control"
)

// draft is a schedule while it is fitted to the nodes that will exist. The project and the backend may drop or change its events.
type draft struct {
	schedule.Schedule
	origin      string        // where the schedule comes from, for errors
	isUsers     bool          // the user has written its faults, in a file or in --faults
	asked       []fault.Fault // those of --faults from which the events were drawn, if they were drawn
	unsupported []string      // the faults that were left out, with the reasons
}

func (d *draft) fitNodes(nodes []string, services ...string) error {
	var cannot []string
	d.Schedule, cannot = d.FittedTo(nodes, services...)
	d.unsupported = append(d.unsupported, cannot...)
	if err := d.Fits(nodes, services...); err != nil {
		return usage("%s: %w", d.origin, WithoutPrefix(err))
	}
	return nil
}

// avoids returns an error if a fault is aimed at a service that will not run.
func (d *draft) avoids(absent map[string]control.Bystander, nodes []string) error {
	if err := d.Avoids(absent, nodes); err != nil {
		return usage("%s: %w", d.origin, WithoutPrefix(err))
	}
	return nil
}
