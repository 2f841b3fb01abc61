package docker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"raftlab/internal/host/scratch"
	"raftlab/internal/sets"
	"raftlab/internal/sorted"
)

// This file takes the lab's members out of the user's running cluster. A container that merely disappeared would stay a voter for good.

// The labels of a member that the lab has added to the user's cluster. Its volume has them too, because Compose removes the container as
// an orphan.
const (
	labelMember   = "raftlab.member"    // its address
	labelMemberOf = "raftlab.member-of" // the compose project
	labelWitness  = "raftlab.witness"   // the data volume of one of the user's nodes; empty if that node has a bind mount
)

var errStillMember = errors.New("may still be a member")

func isAdded(found container.Summary) bool { return found.Labels[labelMember] != "" }

// owns reports whether an object belongs to this run, or to a member that a killed run has left behind.
func (c *Containers) owns(labels map[string]string) bool {
	return labels[labelRun] == c.runID || labels[labelMember] != "" && scratch.Ended(labels[labelOwner])
}

// Dismiss removes the lab's members with these names, by default all, from the cluster, and deletes their containers and data.
func (c *Containers) Dismiss(ctx context.Context, names ...string) error {
	all, err := c.engine.objects(ctx, labelMemberOf+"="+c.project)
	if err != nil {
		return err
	}

	isChosen := func(o object) bool {
		return c.owns(o.labels) && (len(names) == 0 || slices.Contains(names, o.labels[labelNode]))
	}
	dismissed, err := c.engine.dismiss(ctx, sets.Filter(all, isChosen))
	for _, name := range dismissed {
		c.Remove(name)
	}
	return err
}

// dismiss removes the members among some objects, and returns their names.
func (e *engine) dismiss(ctx context.Context, all []object) (names []string, _ error) {
	members := map[string][]object{}
	for _, o := range all {
		if o.labels[labelMember] != "" {
			members[o.labels[labelNode]] = append(members[o.labels[labelNode]], o)
		}
	}

	for name, objects := range sorted.All(members) {
		labels := objects[0].labels

		// A leader hands over when it is removed, so the removal comes first. The node may be about to join, so a second one follows.
		err := e.expel(ctx, labels)
		if err != nil {
			return names, err
		}
		_, _ = e.api.ContainerKill(ctx, objects[0].name, client.ContainerKillOptions{}) // it may have exited, or be gone
		err = e.expel(ctx, labels)
		if err != nil {
			return names, err
		}

		ofRun, err := e.objects(ctx, labelRun+"="+labels[labelRun])
		_, failed := removeAll(sets.Filter(ofRun, func(o object) bool { return o.labels[labelNode] == name }))
		if err != nil || failed != nil {
			return names, errors.Join(err, failed)
		}
		names = append(names, name)
	}
	return names, nil
}

// exitNoMember is the exit code of `raftd members remove` if no member has the address.
const exitNoMember = 2

// expel runs `raftd members remove` in the user's nodes, which have the token, until one succeeds.
func (e *engine) expel(ctx context.Context, member map[string]string) error {
	project := member[labelMemberOf]
	address := member[labelMember]
	all, err := e.containersOf(ctx, project)
	if err != nil {
		return err
	}
	nodes, err := e.raftdNodes(ctx, slices.DeleteFunc(all, isAdded))
	if err != nil {
		return err
	}

	// Without -v, `docker compose down` keeps the data, and with it the list of members.
	if len(nodes) == 0 && member[labelWitness] != "" {
		_, err := e.api.VolumeInspect(ctx, member[labelWitness], client.VolumeInspectOptions{})
		if errdefs.IsNotFound(err) {
			return nil
		}
	}

	failure := errors.New("none of its nodes runs")
	for _, found := range nodes {
		if found.State.Status != container.StateRunning || ctx.Err() != nil {
			continue
		}

		_, raftd := raftdIn(found)
		own := cmp.Or(raftd.Advertised(found.Config.Hostname), raftd.Flag("listen"), "localhost:"+cmp.Or(raftd.Flag("port"), "8000"))
		var said tail
		exit, err := e.execute(ctx, found.ID, raftd.Removing(address, own), nil, &said, &said)
		if err == nil && (exit == 0 || exit == exitNoMember) {
			return nil
		}
		failure = cmp.Or(err, errors.New(said.String()))
	}
	return fmt.Errorf("docker: the lab's node %s %w of the project %s: %w; "+
		"start a quorum of its nodes, and try again", address, errStillMember, project, failure)
}
