package docker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"

	"raftlab/harness"
	"raftlab/harness/cluster/links"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/ownname"
	"raftlab/internal/host/scratch"
)

// Recover removes every packet filter rule and every limit of the lab, and resumes nodes and services that are paused. It starts those
// in the list `ended` that do not run.
func (c *Containers) Recover(ctx context.Context, ended []string) error {
	errs := []error{c.HealAll(ctx)}
	for _, node := range slices.Sorted(maps.Keys(c.known)) {
		errs = append(errs, c.LimitCPU(ctx, node, 0), c.LimitMemory(ctx, node, 0))
		probe, err := c.Probe(ctx, node)
		switch {
		case err != nil:
		case probe.State == harness.Paused:
			err = c.Resume(ctx, node)
		case probe.State == harness.Exited && slices.Contains(ended, node):
			err = c.Start(ctx, node)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// Labels of the volume that Record creates. They name the compose project of the run, because its containers have no label with
// the run id.
const (
	labelProject  = "raftlab.project"
	labelServices = "raftlab.services"
	labelImage    = "raftlab.agent-image"
)

// Record creates a volume with labels that name the compose project of a run. Call Record before the run changes the
// project. If the run is killed, Sweep and SweepAbandoned read these labels. They remove a project that the run has
// started (see ProjectName). If the project already ran when the run began, they only heal the faults.
//
// If another run may still be testing the project, Record removes its volume again and returns the error of CheckUnused.
func Record(ctx context.Context, a Adoption) error {
	return onEngine(ctx, func(e *engine) error {
		_, err := e.api.VolumeCreate(ctx, client.VolumeCreateOptions{Name: recordName(a.RunID), Labels: map[string]string{
			labelRun: a.RunID, labelRole: "project", labelOwner: scratch.Owner(),
			labelProject: a.Project, labelServices: strings.Join(a.Services, ","), labelImage: a.AgentImage,
		}})
		if err != nil {
			return fmt.Errorf("docker: record the project %s: %w", a.Project, late(err))
		}
		used := e.checkUnused(ctx, a.Project, a.RunID) // after VolumeCreate, because another run can begin at the same time
		if used != nil {
			_, err = e.api.VolumeRemove(ctx, recordName(a.RunID), client.VolumeRemoveOptions{})
		}
		return errors.Join(used, err)
	})
}

// CheckUnused returns an error that wraps control.ErrInUse if a run other than runID may still be testing the compose project.
func CheckUnused(ctx context.Context, project, runID string) error {
	return onEngine(ctx, func(e *engine) error { return e.checkUnused(ctx, project, runID) })
}

func (e *engine) checkUnused(ctx context.Context, project, runID string) error {
	_, err := e.endedRuns(ctx, project, runID)
	return err
}

// endedRuns returns the runs other than runID that have left their record of a project, or the error of CheckUnused.
func (e *engine) endedRuns(ctx context.Context, project, runID string) (ended []string, _ error) {
	records, err := e.api.VolumeList(ctx, client.VolumeListOptions{Filters: client.Filters{}.Add("label", labelProject+"="+project)})
	if err != nil {
		return nil, fmt.Errorf("docker: list the runs that test the project %s: %w", project, late(err))
	}
	for _, v := range records.Items {
		switch run, owner := v.Labels[labelRun], v.Labels[labelOwner]; {
		case run == runID:
		case scratch.Ended(owner):
			ended = append(ended, run)
		default:
			return nil, fmt.Errorf("docker: compose project %s: %w: %s", project, control.ErrInUse, advice(run, owner))
		}
	}
	return ended, nil
}

// SweepProject is Sweep for each killed run that has tested a compose project. It returns these runs. If a run may still be testing the
// project, it changes nothing, and returns the error of CheckUnused.
func SweepProject(ctx context.Context, project string) ([]string, error) {
	return withEngine(ctx, func(e *engine) ([]string, error) {
		runs, err := e.endedRuns(ctx, project, "")
		for _, run := range runs {
			if _, err := e.healAndSweep(ctx, run); err != nil {
				return nil, fmt.Errorf("%w; fix this, and then run %s clean --run %s", err, ownname.Command(), run)
			}
		}
		return runs, err
	})
}

func advice(run, owner string) string {
	return scratch.Advice(run, owner, ownname.Command()+" clean --run "+run)
}

func recordName(runID string) string { return "raftlab-" + runID + "-project" }

// labelStarted is the start time of the process that the lab kills. recordKill sets this label on a volume.
const labelStarted = "raftlab.started"

// recordKill creates a volume with labels that name the process that the lab is about to kill. If the lab itself is killed, Sweep
// starts the node again, but no node that the user has stopped.
func (c *Containers) recordKill(ctx context.Context, n *node) error {
	inspected, err := c.engine.inspect(ctx, n.id())
	if err != nil {
		return err
	}

	name := c.objectName(n.name + "-killed")
	labels := c.labels("killed", n.name)
	labels[labelStarted] = inspected.State.StartedAt
	if _, err := c.engine.api.VolumeRemove(ctx, name, client.VolumeRemoveOptions{}); err != nil && !errdefs.IsNotFound(err) {
		return err
	}
	_, err = c.engine.api.VolumeCreate(ctx, client.VolumeCreateOptions{Name: name, Labels: labels})
	return err
}

// killed returns the nodes that do not run because the lab has killed them, or because they reached a memory limit of the lab. If
// the user has stopped all other nodes, killed returns no nodes.
func (c *Containers) killed(ctx context.Context) (killed []string, err error) {
	filters := client.Filters{}.Add("label", labelRun+"="+c.runID).Add("label", labelRole+"=killed")
	records, err := c.engine.api.VolumeList(ctx, client.VolumeListOptions{Filters: filters})
	if err != nil {
		return nil, fmt.Errorf("docker: list the nodes that run %s has killed: %w", c.runID, late(err))
	}
	started := map[string]string{} // start time of the killed process of each node
	for _, v := range records.Items {
		started[v.Labels[labelNode]] = v.Labels[labelStarted]
	}

	running, stopped := false, false
	for name, n := range c.known {
		inspected, err := c.engine.inspect(ctx, n.id())
		if err != nil {
			return nil, fmt.Errorf("docker: inspect %s: %w", name, late(err))
		}
		state := inspected.State
		switch {
		case n.own: // the sweep removes it
		case state.Running:
			running = true
		case state.StartedAt == started[name], state.OOMKilled && limitedByLab(inspected.HostConfig.Memory):
			killed = append(killed, name)
		default:
			stopped = true
		}
	}

	if stopped && !running {
		return nil, nil
	}
	return killed, nil
}

// recoverProject heals the faults of a killed run in a project that the run did not start.
func (e *engine) recoverProject(ctx context.Context, runID string) error {
	record, err := e.api.VolumeInspect(ctx, recordName(runID), client.VolumeInspectOptions{})
	if errdefs.IsNotFound(err) {
		return e.healLasting(ctx, runID)
	}
	if err != nil {
		return fmt.Errorf("docker: find the compose project of run %s: %w", runID, late(err))
	}
	labels := record.Volume.Labels
	if labels[labelProject] == ProjectName(runID) {
		return nil
	}

	// No client connects, so any port works. The user may have removed a service since the run.
	a := Adoption{Project: labels[labelProject], RunID: runID, AgentImage: labels[labelImage], Port: 1, partial: true}
	if labels[labelServices] != "" {
		a.Services = strings.Split(labels[labelServices], ",")
	}
	c, err := Adopt(ctx, a)
	if errors.Is(err, ErrNoContainers) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("heal the faults of run %s: %w", runID, err)
	}

	killed, err := c.killed(ctx)
	return errors.Join(err, c.Recover(ctx, killed), c.Detach())
}

// healLasting removes the packet filter rules of lasting faults (see Adoption.Lasting). There is no record of their project, but
// their agents have no owner.
func (e *engine) healLasting(ctx context.Context, runID string) error {
	filters := client.Filters{}.Add("label", labelRun+"="+runID).Add("label", labelRole+"=agent")
	list, err := e.api.ContainerList(ctx, client.ContainerListOptions{Filters: filters})
	if err != nil {
		return fmt.Errorf("docker: list agents: %w", late(err))
	}
	var errs []error
	for _, found := range list.Items {
		if found.Labels[labelOwner] != "" {
			continue
		}
		inspected, err := e.inspect(ctx, found.ID)
		if err == nil {
			err = links.RestoreAt(ctx, e.agent(found.ID, inspected.Path).Run)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("heal %s: %w", found.Labels[labelNode], late(err)))
		}
	}
	return errors.Join(errs...)
}
