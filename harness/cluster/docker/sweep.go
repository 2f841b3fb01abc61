package docker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"

	"raftlab/internal/host/scratch"
	"raftlab/internal/sorted"
)

const (
	labelRun  = "raftlab.run"
	labelRole = "raftlab.role" // member (a node), agent, data, network, project, killed or joined
	labelNode = "raftlab.node"
	// labelNamespace identifies the network namespace of an agent; see Containers.Namespace.
	labelNamespace = "raftlab.namespace"
	// labelOwner identifies the process that created the object; see scratch.Owner.
	labelOwner = "raftlab.owner"
)

// Sweep removes every container, network, volume and image of a run, even if the run is still active. Sweep returns the
// names of the removed objects. If the run has tested a project that the user had started, Sweep first heals the faults,
// and removes the members that the run has added.
func Sweep(ctx context.Context, runID string) ([]string, error) {
	return withEngine(ctx, func(e *engine) ([]string, error) { return e.healAndSweep(ctx, runID) })
}

func (e *engine) healAndSweep(ctx context.Context, runID string) ([]string, error) {
	if err := e.recoverProject(ctx, runID); err != nil {
		return nil, err // do not remove the agents; the next call needs them to heal the faults
	}

	all, err := e.objects(ctx, labelRun+"="+runID)
	if err == nil {
		_, err = e.dismiss(ctx, all)
	}
	if err != nil {
		return nil, err
	}
	return e.sweep(ctx, runID)
}

// CheckEnded returns an error if the lab process of the run certainly runs on this machine.
func CheckEnded(ctx context.Context, runID string) error {
	return onEngine(ctx, func(e *engine) error {
		all, err := e.objects(ctx, labelRun+"="+runID)
		for _, o := range all {
			if _, running := scratch.Running(o.labels[labelOwner]); running {
				return errors.New(advice(runID, o.labels[labelOwner]))
			}
		}
		return err
	})
}

// abandonedTimeout limits the removal of one run. Each new run begins with it, so a container that hangs would hold up all of them.
const abandonedTimeout = time.Minute

// SweepAbandoned removes the objects of all runs with an ended lab process. `kept` has a sentence about each run that may still be
// active, because its lab process is running or is on another machine.
func SweepAbandoned(ctx context.Context) (removed, kept []string, err error) {
	e, err := connect(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer e.close()

	abandoned, owners, err := e.runs(ctx)
	errs := []error{err}
	for _, run := range abandoned {
		limited, cancel := context.WithTimeout(ctx, abandonedTimeout)
		swept, err := e.healAndSweep(limited, run)
		cancel()
		removed = append(removed, swept...)
		if errors.Is(err, errStillMember) { // a stopped cluster must not prevent other runs
			kept = append(kept, err.Error())
			continue
		}
		errs = append(errs, err)
	}

	for run, owner := range sorted.All(owners) {
		kept = append(kept, advice(run, owner))
	}
	return removed, kept, errors.Join(errs...)
}

// Abandoned returns the runs that SweepAbandoned would remove.
func Abandoned(ctx context.Context) ([]string, error) {
	return withEngine(ctx, func(e *engine) ([]string, error) {
		abandoned, _, err := e.runs(ctx)
		return abandoned, err
	})
}

// Runs returns all runs that have objects in the engine.
func Runs(ctx context.Context) ([]string, error) {
	return withEngine(ctx, func(e *engine) ([]string, error) {
		abandoned, owners, err := e.runs(ctx)
		return slices.AppendSeq(abandoned, maps.Keys(owners)), err
	})
}

// The method `runs` returns the ids of the runs that have objects in this engine. `abandoned` has the runs with a lab process
// that has certainly ended. `owners` has the owner of each other run.
func (e *engine) runs(ctx context.Context) (abandoned []string, owners map[string]string, err error) {
	all, err := e.objects(ctx, labelRun)
	if err != nil {
		return nil, nil, err
	}
	owners = map[string]string{}
	for _, o := range all {
		if run, owner := o.labels[labelRun], o.labels[labelOwner]; !scratch.Ended(owner) {
			owners[run] = cmp.Or(owners[run], owner)
		}
	}
	for _, o := range all {
		if _, kept := owners[o.labels[labelRun]]; !kept {
			abandoned = append(abandoned, o.labels[labelRun])
		}
	}
	slices.Sort(abandoned)
	return slices.Compact(abandoned), owners, nil
}

func (e *engine) sweep(ctx context.Context, runID string) ([]string, error) {
	own, err1 := e.objects(ctx, labelRun+"="+runID)
	composed, err2 := e.objects(ctx, composeProject+"="+ProjectName(runID))
	removed, err := removeAll(append(own, composed...))
	return removed, errors.Join(err1, err2, err)
}

// removeAll removes objects before those that they use. Docker removes a container whose namespaces another one shares, but Podman does
// not ("has dependent containers"). So the agents go first. A sidecar of the user can share namespaces too, so containers that remain get
// another try after each round that has removed one.
func removeAll(all []object) (removed []string, err error) {
	stages := map[string][]object{}
	for _, o := range all {
		stage := o.kind
		if o.kind == "container" && o.labels[labelRole] == "agent" {
			stage = "agent"
		}
		if o.labels[labelJoiner] != "" {
			stage = "joined"
		}
		stages[stage] = append(stages[stage], o)
	}
	for _, stage := range []string{"agent", "container", "joined", "network", "volume", "image"} {
		for todo := stages[stage]; len(todo) > 0; {
			done, left, failed := removeAtOnce(todo)
			removed = append(removed, done...)
			if len(left) == len(todo) || stage != "container" {
				err = errors.Join(err, failed)
				break
			}
			todo = left
		}
	}
	slices.Sort(removed)
	return removed, err
}

func removeAtOnce(all []object) (removed []string, left []object, failed error) {
	errs := make([]error, len(all))
	var removing sync.WaitGroup
	for i, o := range all {
		removing.Go(func() { errs[i] = o.remove() })
	}
	removing.Wait()

	for i, o := range all {
		switch err := errs[i]; {
		case err == nil:
			removed = append(removed, o.kind+" "+o.name)
		case errdefs.IsNotFound(err), errdefs.IsConflict(err) && strings.Contains(err.Error(), "already in progress"):
		default:
			left = append(left, o)
			failed = errors.Join(failed, fmt.Errorf("docker: remove %s %s: %w", o.kind, o.name, err))
		}
	}
	return removed, left, failed
}

type object struct {
	kind, name string
	labels     map[string]string
	remove     func() error
	id         string
}

func (e *engine) objects(ctx context.Context, label string) (all []object, err error) {
	filters := client.Filters{}.Add("label", label)
	containers, err1 := e.api.ContainerList(ctx, client.ContainerListOptions{All: true, Filters: filters})
	networks, err2 := e.api.NetworkList(ctx, client.NetworkListOptions{Filters: filters})
	volumes, err3 := e.api.VolumeList(ctx, client.VolumeListOptions{Filters: filters})
	project, composed := strings.CutPrefix(label, composeProject+"=")
	if composed {
		// Select images by name. Docker Compose v2 also labels images that the user has named, and v1 labels no images.
		filters = client.Filters{}.Add("reference", project+"_*", project+"-*")
	}
	images, err4 := e.api.ImageList(ctx, client.ImageListOptions{Filters: filters})

	for _, c := range containers.Items {
		all = append(all, object{"container", strings.TrimPrefix(strings.Join(c.Names, ","), "/"), c.Labels, func() error {
			_, err := e.api.ContainerRemove(ctx, c.ID, client.ContainerRemoveOptions{Force: true, RemoveVolumes: true})
			return err
		}, c.ID})
	}
	for _, n := range networks.Items {
		all = append(all, object{"network", n.Name, n.Labels, func() error {
			_, err := e.api.NetworkRemove(ctx, n.ID, client.NetworkRemoveOptions{})
			return err
		}, n.ID})
	}
	for _, v := range volumes.Items {
		all = append(all, object{"volume", v.Name, v.Labels, func() error { return e.removeVolume(ctx, v.Name, v.Labels) }, v.Name})
	}

	// Images of ReplaceFile, also if the build was interrupted, and images of services without the field `image`.
	for _, i := range images.Items {
		names := slices.DeleteFunc(slices.Clone(i.RepoTags), func(tag string) bool {
			// API 1.41 gives untagged images the tag <none>:<none>.
			return tag == "<none>:<none>" || composed && !strings.HasPrefix(tag, project)
		})
		if len(names) == 0 {
			names = []string{i.ID}
		}
		// Compose services with the same build context share one image, which has a tag for each service. Remove these tags one after
		// the other, because the engine returns an error if two requests remove the same image.
		all = append(all, object{"image", strings.Join(names, ","), i.Labels, func() (err error) {
			for _, name := range names {
				err = errors.Join(err, e.removeImage(ctx, name))
			}
			return err
		}, i.ID})
	}

	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return all, fmt.Errorf("docker: list the objects of runs: %w", late(err))
	}
	return all, nil
}
