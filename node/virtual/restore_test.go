package virtual

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/harness/systems/raftkv"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
	"raftlab/internal/virtual/bubble/enter"
	"raftlab/linearizability"
)

// operator follows the sections "Backup" and "Restore" of node/OPERATIONS.md. All commands run on the machine of n1, whose disk keeps the
// backup.
type operator struct {
	*raftkv.System
	cluster harness.Cluster
	next    []string // if set, the arguments of the next processes of n1
}

func (o *operator) Spec(self harness.Node, all []harness.Node) harness.Spec {
	spec := o.System.Spec(self, all)
	if self.Name == "n1" && o.next != nil {
		spec.Args = o.next
	}
	return spec
}

// awaitExit returns an error unless the process of a node ends with the code 0.
func (o *operator) awaitExit(ctx context.Context, node string) error {
	for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) { // of virtual time
		if p, err := o.cluster.Probe(ctx, node); err != nil || p.State == harness.Exited && p.Exit == 0 {
			return err
		} else if p.State == harness.Exited {
			return fmt.Errorf("%s has ended with the code %d", node, p.Exit)
		}
	}
	return fmt.Errorf("%s has not ended: %w", node, ctx.Err())
}

func (o *operator) stop(ctx context.Context, node string) error {
	return errors.Join(o.cluster.(control.Killer).Kill(ctx, node, syscall.SIGTERM), o.awaitExit(ctx, node))
}

// command executes a command of raftd.
func (o *operator) command(ctx context.Context, line string) error {
	o.next = strings.Fields(line)
	return errors.Join(o.cluster.Start(ctx, "n1"), o.awaitExit(ctx, "n1"))
}

func (o *operator) do(ctx context.Context, node string, op linearizability.Operation) (linearizability.Result, error) {
	client, err := o.Dial(node, func(ctx context.Context) (string, error) { return o.cluster.Endpoint(ctx, node) })
	if err != nil {
		return linearizability.Result{}, err
	}
	defer client.Close()
	result := client.Do(ctx, op)
	if result.Outcome != linearizability.OK {
		err = fmt.Errorf("%s of %s at %s: %s", op.Kind, op.Key, node, result.Error)
	}
	return result, err
}

// backedUp is more than the entries between two snapshots, so that a backup needs both a snapshot and the log.
const backedUp = 70

// write writes all keys, and returns the last result.
func (o *operator) write(ctx context.Context, prefix string) (last linearizability.Result, err error) {
	for i := 0; i < backedUp && err == nil; i++ {
		last, err = o.do(ctx, "n2", linearizability.Operation{Kind: linearizability.Put, Key: fmt.Sprint("k", i), Value: fmt.Sprint(prefix, i)})
	}
	return last, err
}

// restore writes keys, makes a backup, overwrites the keys, and restores the backup at the old addresses. It returns the last lost write.
func (o *operator) restore(ctx context.Context) (lost linearizability.Result, err error) {
	if err = o.stop(ctx, "n1"); err == nil {
		_, err = o.write(ctx, "")
	}
	if err = errors.Join(err, o.command(ctx, "backup --from http://n3:7000 --out /data/monday.backup")); err != nil {
		return lost, err
	}
	lost, err = o.write(ctx, "lost ")
	err = errors.Join(err, o.stop(ctx, "n2"), o.stop(ctx, "n3"), o.command(ctx, "restore --in /data/monday.backup --data /data/r1 --advertise n1:7000"))
	if err != nil {
		return lost, err
	}
	o.next = strings.Fields("--listen 0.0.0.0:7000 --advertise n1:7000 --data /data/r1 --join n1:7000")
	err = errors.Join(o.cluster.Start(ctx, "n1"), polling.AwaitReady(ctx, o.cluster, o, "n1"))
	for _, node := range []string{"n2", "n3"} {
		err = errors.Join(err, o.cluster.(control.ResizableCluster).Wipe(ctx, node), o.cluster.Start(ctx, node), polling.AwaitReady(ctx, o.cluster, o, node))
	}
	return lost, err
}

// check stops the restored node, so that the nodes that have joined it must answer alone.
func (o *operator) check(ctx context.Context, lost linearizability.Result) error {
	if err := o.stop(ctx, "n1"); err != nil {
		return err
	}
	for i := range backedUp {
		read, err := o.do(ctx, "n3", linearizability.Operation{Kind: linearizability.Get, Key: fmt.Sprint("k", i)})
		if err != nil {
			return err
		} else if read.Got == nil {
			return fmt.Errorf("k%d is missing", i)
		} else if *read.Got != fmt.Sprint(i) {
			return fmt.Errorf("k%d has the value %q", i, *read.Got)
		}
	}
	write, err := o.do(ctx, "n2", linearizability.Operation{Kind: linearizability.Put, Key: "k0", Value: "after the restore"})
	if err == nil && write.Version <= lost.Version {
		err = fmt.Errorf("a new write has the version %d, but the old cluster had reached %d", write.Version, lost.Version)
	}
	return err
}

func TestARestoredClusterHasTheDataOfTheBackup(t *testing.T) {
	backend, o := raftd(t), &operator{System: raftkv.New(raftkv.Options{})}
	dir, err := harness.CreateRunDir(t.TempDir(), "restore", 1, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	var logs strings.Builder
	enter.Bubble(t.Context(), func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
		defer cancel()
		if o.cluster, err = backend.WithSeed(1).Start(ctx, o, 3, dir); err != nil {
			return
		}
		var lost linearizability.Result
		if lost, err = o.restore(ctx); err == nil {
			err = o.check(ctx, lost)
		}
		for _, node := range control.Names(o.cluster) {
			err = errors.Join(err, o.cluster.Log(ctx, node, &logs))
		}
		err = errors.Join(err, o.cluster.(control.Exact).Broken(), o.cluster.Close(ctx))
	})
	if err != nil {
		t.Fatalf("%v\nThe logs of n1, n2 and n3:\n%s", err, &logs)
	}
}
