package kubernetes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"raftlab/internal/harness/control"
	"raftlab/internal/host/ownname"
	"raftlab/internal/host/scratch"
)

// label marks the ConfigMap that records which pods a run uses.
const label = "raftlab=run"

// record creates a ConfigMap that describes the pods of this run, before the run changes them. If the run is killed, Clean
// reads the ConfigMap.
func (c *Cluster) record(ctx context.Context) error {
	c.notes = map[string]string{"run": c.options.RunID, "owner": scratch.Owner(), "pod": c.ownPod(), "selector": c.options.Selector,
		"container": c.options.Container, "image": c.options.AgentImage}
	others, err := c.kubectl.records(ctx)
	if err != nil {
		return err
	}
	for _, other := range others {
		if other["selector"] == c.options.Selector {
			return fmt.Errorf("kubernetes: %w: %s", control.ErrInUse, advice(other))
		}
	}
	object, err := c.configMap()
	if err == nil {
		_, err = c.kubectl.run(ctx, object, "create", "--filename", "-")
	}
	return err
}

func advice(run map[string]string) string {
	return scratch.Advice(run["run"], run["owner"], ownname.Command()+" clean --backend kubernetes --run "+run["run"])
}

// records returns the ConfigMaps of the runs that have not healed their pods yet.
func (k kubectl) records(ctx context.Context) (runs []map[string]string, err error) {
	found, err := list[struct{ Data map[string]string }](ctx, k, "configmaps", label)
	for _, item := range found {
		runs = append(runs, item.Data)
	}
	return runs, err
}

func (c *Cluster) configMap() ([]byte, error) {
	return json.Marshal(map[string]any{"apiVersion": "v1", "kind": "ConfigMap", "data": c.notes,
		"metadata": map[string]any{"name": c.recordName(), "labels": map[string]string{"raftlab": "run"}}})
}

// note sets an entry of the run's ConfigMap. If value is empty, note removes the entry.
func (c *Cluster) note(ctx context.Context, key, value string) error {
	c.noting.Lock()
	defer c.noting.Unlock()
	c.notes[key] = value
	if value == "" {
		delete(c.notes, key)
	}

	object, err := c.configMap()
	if err == nil {
		path := fmt.Sprintf("/api/v1/namespaces/%s/configmaps/%s", c.kubectl.namespace, c.recordName())
		_, err = c.kubectl.run(ctx, object, "replace", "--raw", path, "--filename", "-")
	}
	return err
}

// noted returns the machines that have an entry with this prefix in the ConfigMap. The prefix is cordoned or turnedOff.
func (c *Cluster) noted(prefix string) (machines []string) {
	c.noting.Lock()
	defer c.noting.Unlock()
	for key := range c.notes {
		if machine, found := strings.CutPrefix(key, prefix); found {
			machines = append(machines, machine)
		}
	}
	return machines
}

// ownPod returns the name of the pod in which the lab runs, or an empty string if the lab runs elsewhere.
func (c *Cluster) ownPod() string {
	if !c.kubectl.inPod {
		return ""
	}
	name, _ := os.Hostname()
	return name
}

// ended returns false if the lab that created the ConfigMap `run` may still be active.
func (k kubectl) ended(ctx context.Context, run map[string]string) bool {
	if run["pod"] == "" {
		return scratch.Ended(run["owner"])
	}
	phase, err := k.run(ctx, nil, "get", "pod", run["pod"], "--ignore-not-found", "--output", "jsonpath={.status.phase}")
	return err == nil && phase != "Pending" && phase != "Running" && phase != "Unknown"
}

func (c *Cluster) forget(ctx context.Context) error {
	_, err := c.kubectl.run(ctx, nil, "delete", "configmap", c.recordName(), "--ignore-not-found")
	return err
}

func (c *Cluster) recordName() string { return "raftlab-" + strings.ToLower(c.options.RunID) }

// recover heals every fault, including those of a killed lab.
func (c *Cluster) recover(ctx context.Context) error {
	c.healing = true
	if err := control.Parallel(c.noted(turnedOff), func(machine string) error { return c.PowerOn(ctx, machine) }); err != nil {
		return err
	}
	if err := control.Parallel(c.noted(cordoned), func(machine string) error { return c.Undrain(ctx, machine) }); err != nil {
		return err
	}
	healed := control.Parallel(control.NamesWithDropped(c), func(node string) error {
		if err := errors.Join(c.Resume(ctx, node), c.SetDisk(ctx, node, control.Disk{}),
			c.SetClock(ctx, node, 0), c.letGo(ctx, node)); err != nil {
			return err
		}
		if !mayHaveRules(c.watch.pod(node)) {
			return nil
		}
		a := &c.nodes[node].agent
		_, err := a.Run(ctx, "heal")
		return errors.Join(err, a.quit(ctx))
	})
	if healed != nil {
		return healed
	}
	return c.restoreSize(ctx)
}

// Leftovers returns the containers in which agents still run, and the killed pods that still have the finalizer of the lab.
// A StatefulSet cannot replace a pod that has this finalizer.
func (c *Cluster) Leftovers(ctx context.Context) (left []string, err error) {
	found, err := c.kubectl.pods(ctx, c.options.Selector)
	for _, p := range found {
		if slices.Contains(p.Metadata.Finalizers, finalizer) {
			left = append(left, fmt.Sprintf("killed pod %s", p.Metadata.Name))
		}
		for _, name := range running(p) {
			left = append(left, fmt.Sprintf("container %s of pod %s", name, p.Metadata.Name))
		}
	}
	return left, err
}

// Clean heals the faults that killed runs have left in the namespace. Clean does not heal a run that may still be active, because its lab
// process is running or is on another machine. `kept` has a sentence about each such run. If the user states that a run
// has ended, `ended` is its id. Clean then heals this run too, unless its process certainly runs on this machine. The command `powerOn`
// turns on a machine, as in Options.
func Clean(ctx context.Context, namespace, powerOn, ended string) (healed, kept []string, err error) {
	k, err := connect(ctx, kubectl{namespace: namespace})
	if err != nil {
		return nil, nil, err
	}

	runs, err := k.records(ctx)
	errs := []error{err}
	for _, run := range runs {
		_, running := scratch.Running(run["owner"])
		switch {
		case run["run"] == ended && running:
			errs = append(errs, errors.New(advice(run)))
			continue
		case run["run"] != ended && !k.ended(ctx, run):
			kept = append(kept, advice(run))
			continue
		}

		c, err := attach(ctx, Options{Context: k.context, Namespace: k.namespace, Selector: run["selector"], Container: run["container"],
			Port: 1, RunID: run["run"], AgentImage: run["image"], PowerOn: powerOn}) // Port can have any value, because no client connects
		if err == nil {
			c.notes = run
			err = c.Close(ctx)
		}
		errs = append(errs, err)
		if err == nil {
			healed = append(healed, run["run"])
		}
	}
	return healed, kept, errors.Join(errs...)
}
