package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"raftlab/harness"
)

// size is the entry of the run's ConfigMap with two numbers of replicas: before the run, and after the last change by the lab.
// Clean reads this entry.
const size = "replicas"

// replicas returns the name of the StatefulSet and its number of replicas.
func (c *Cluster) replicas(ctx context.Context) (set string, count int, err error) {
	for _, p := range c.watch.all() {
		for _, o := range p.Metadata.OwnerReferences {
			if set != "" && o.Name != set {
				return "", 0, fmt.Errorf("kubernetes: the pods belong to the StatefulSets %s and %s, but the lab can resize only one: %w",
					set, o.Name, harness.ErrUnsupported)
			}
			set = o.Name
		}
	}
	text, err := c.kubectl.run(ctx, nil, "get", "statefulset", set, "--subresource", "scale", "--output", "jsonpath={.spec.replicas}")
	if err == nil {
		count, err = strconv.Atoi(text)
	}
	return set, count, err
}

// scale changes the number of replicas from one value to another. If the user has changed the number since the last change by
// the lab, scale records the user's number as the original.
func (c *Cluster) scale(ctx context.Context, set string, from, to int) error {
	c.noting.Lock()
	original, last, _ := strings.Cut(c.notes[size], " ")
	c.noting.Unlock()
	if last != strconv.Itoa(from) {
		original = strconv.Itoa(from)
		if err := c.note(ctx, size, fmt.Sprintf("%s %d", original, from)); err != nil {
			return err
		}
	}
	patch := fmt.Sprintf(`{"spec":{"replicas":%d}}`, to)
	if _, err := c.kubectl.run(ctx, nil, "patch", "statefulset", set, "--subresource", "scale",
		"--type", "merge", "--patch", patch); err != nil {
		return err
	}
	return c.note(ctx, size, fmt.Sprintf("%s %d", original, to))
}

func podName(set string, number int) string { return fmt.Sprintf("%s-%d", set, number) }

// Add scales the StatefulSet up. If Drop has left a gap between the pods, Add first fills this gap.
func (c *Cluster) Add(ctx context.Context) (harness.Node, error) {
	for _, name := range c.Former() {
		if slices.Contains(c.watch.pod(name).Metadata.Finalizers, finalizer) {
			return c.fill(ctx, name)
		}
	}

	set, count, err := c.replicas(ctx)
	name := podName(set, count)
	if err == nil {
		err = c.requireNoData(ctx, name)
	}
	if err == nil {
		err = c.scale(ctx, set, count, count+1)
	}
	if err != nil {
		return harness.Node{}, err
	}

	p, err := c.watch.await(ctx, name, "created", func(p pod) bool { return p.Metadata.UID != "" && p.Metadata.Deleted == nil })
	if err != nil {
		return harness.Node{}, err
	}
	if _, err := c.node(name); err != nil {
		if err := c.adopt(p); err != nil {
			return harness.Node{}, err
		}
	}
	return c.fill(ctx, name)
}

// requireNoData returns an error if a PersistentVolumeClaim for a new pod exists already. Its volume can contain data of the user,
// which Drop would delete.
func (c *Cluster) requireNoData(ctx context.Context, name string) error {
	other := c.watch.all()[0]
	claims, err := other.claims()
	for _, claim := range claims {
		claim = strings.TrimSuffix(claim, other.Metadata.Name) + name
		// A claim that the lab has just deleted may still have a deletionTimestamp for a moment.
		found, err := c.kubectl.run(ctx, nil, "get", "persistentvolumeclaim", claim, "--ignore-not-found",
			"--output", "jsonpath={.metadata.name} {.metadata.deletionTimestamp}")
		if err != nil {
			return err
		}
		if found == claim {
			return fmt.Errorf("kubernetes: cannot add pod %s, because the PersistentVolumeClaim %s exists already; "+
				"if you do not need its data, delete it: %w", name, claim, harness.ErrUnsupported)
		}
	}
	return err
}

// fill starts a dropped or new node.
func (c *Cluster) fill(ctx context.Context, name string) (harness.Node, error) {
	n, err := c.node(name)
	if err != nil {
		return harness.Node{}, err
	}
	added := harness.Node{Name: name, Address: n.address}
	c.Put(added)
	return added, c.Start(ctx, name)
}

// Drop deletes a pod with its data. A StatefulSet can be scaled down only by the pod with the highest number. If another pod is
// dropped, a finalizer keeps the StatefulSet from replacing it.
func (c *Cluster) Drop(ctx context.Context, name string) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}
	claims, err := c.watch.pod(name).claims()
	if err != nil {
		return err
	}
	set, count, err := c.replicas(ctx)
	if err != nil {
		return err
	}

	if err := c.Leave(ctx, name); err != nil {
		return err
	}
	if name != podName(set, count-1) {
		err = c.remove(ctx, n, "--now")
	} else if err = n.saveLog(ctx); err == nil {
		err = c.shrink(ctx, set, count, count-1)
	}
	if err == nil {
		err = c.deleteClaims(ctx, claims)
	}
	if err == nil {
		c.Remove(name)
	}
	return err
}

// shrink scales the StatefulSet down, and waits until the surplus pods are gone.
func (c *Cluster) shrink(ctx context.Context, set string, from, to int) error {
	if err := c.scale(ctx, set, from, to); err != nil {
		return err
	}
	for number := to; number < from; number++ {
		name := podName(set, number)
		if err := c.letGo(ctx, name); err != nil {
			return err
		}
		if _, err := c.watch.await(ctx, name, "gone", func(p pod) bool { return p.Metadata.UID == "" }); err != nil {
			return err
		}
	}
	return nil
}

// Wipe deletes the PersistentVolumeClaims of a killed pod. Kubernetes deletes the volumes when the pod is gone, and the next pod
// gets new ones.
func (c *Cluster) Wipe(ctx context.Context, name string) error {
	claims, err := c.watch.pod(name).claims()
	if err != nil {
		return err
	}
	return c.deleteClaims(ctx, claims)
}

func (c *Cluster) deleteClaims(ctx context.Context, claims []string) error {
	if len(claims) == 0 {
		return nil
	}
	_, err := c.kubectl.run(ctx, nil,
		append([]string{"delete", "persistentvolumeclaim", "--wait=false", "--ignore-not-found"}, claims...)...)
	return err
}

// restoreSize scales the StatefulSet to the size that it had before the run. If the size has changed since the lab last set it, the
// surplus pods may belong to the user. restoreSize then changes nothing, and returns an error only once.
func (c *Cluster) restoreSize(ctx context.Context) error {
	var original, last int
	if n, _ := fmt.Sscan(c.notes[size], &original, &last); n == 0 {
		return nil // the run has not scaled the StatefulSet
	}

	set, count, err := c.replicas(ctx)
	if err != nil {
		return err
	}
	if count == original {
		return c.note(ctx, size, "")
	}
	if count != last {
		return errors.Join(c.note(ctx, size, ""), fmt.Errorf("kubernetes: the StatefulSet %s had %d replicas before run %s, "+
			"and %d after the last change by this run, but now it has %d; the lab deletes no pod; "+
			"correct the number if necessary, and repeat this command",
			set, original, c.options.RunID, last, count))
	}

	var surplus []string
	for number := original; number < count; number++ {
		claims, err := c.watch.pod(podName(set, number)).claims()
		if err != nil {
			return err
		}
		surplus = append(surplus, claims...)
	}

	if err := c.shrink(ctx, set, count, original); err != nil {
		return err
	}
	if err := c.deleteClaims(ctx, surplus); err != nil {
		return err
	}
	return c.note(ctx, size, "")
}
