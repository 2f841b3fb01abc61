package manual

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/harness/cluster"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/ownname"
)

// joinTimeout is the time for a new node to receive all data.
const joinTimeout = 5 * time.Minute

// Add starts an empty node, and returns when it is a voter. It stays a member until Remove or Heal.
func (b *Project) Add(ctx context.Context) error {
	err := docker.CheckUnused(ctx, b.cluster.Project(), "")
	if err != nil {
		return err
	}
	node, err := b.cluster.Add(ctx)
	if err != nil {
		return err
	}

	record := fault.Record{Fault: fault.Fault{Kind: fault.Add, Target: fault.Target(node.Name)}, Nodes: []string{node.Name}}
	err = fault.NoteIntent(b.journal, fault.JournalEntry{Record: record, Backend: "docker"})
	if err != nil {
		return err
	}

	err = b.awaitVoter(context.WithoutCancel(ctx), node.Name)
	if err != nil {
		return fmt.Errorf("add: %w; remove it with %s fault heal", err, ownname.Command())
	}
	_, err = fmt.Fprintf(b.stdout, "add: %s joined as a voter at %s\n", node.Name, node.Address)
	return err
}

// awaitVoter waits until a new node is a voter. raftd is ready only as a voter, and exits if it finds no cluster.
func (b *Project) awaitVoter(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	return cluster.AwaitReady(ctx, b.cluster, b.system, node)
}

// Remove removes members that Add has added. Without a name, it removes the newest one.
func (b *Project) Remove(ctx context.Context, names ...string) error {
	own := b.cluster.OwnNodes()
	if len(names) == 0 && len(own) > 0 {
		names = own[len(own)-1:]
	}

	isForeign := func(name string) bool { return !slices.Contains(own, name) }
	if len(names) == 0 || slices.ContainsFunc(names, isForeign) {
		advice := "add one first, with " + ownname.Command() + " fault add"
		if len(own) > 0 {
			advice = "name " + strings.Join(own, " or ")
		}
		return fmt.Errorf("%w: the lab removes only members that it added, because a removed node must lose its data to rejoin; %s",
			fault.ErrTarget, advice)
	}

	err := b.cluster.Dismiss(ctx, names...)
	if err != nil {
		return err
	}
	fmt.Fprintln(b.stdout, "remove:", b.departure(names))

	open, err := fault.Unfinished(b.journal)
	remains := func(e fault.JournalEntry) bool {
		return e.Fault.Kind != fault.Add || !slices.Contains(names, e.Nodes[0])
	}
	return errors.Join(err, fault.CloseIntents(b.journal, slices.DeleteFunc(open, remains)))
}

// departure says that these members have left.
func (b *Project) departure(names []string) string {
	return fmt.Sprintf("%s left the cluster; its nodes are %s", strings.Join(names, " "), strings.Join(control.Names(b.cluster), " "))
}
