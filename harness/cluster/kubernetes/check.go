package kubernetes

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// Every run needs these permissions in the namespace. Each permission is a verb and a resource. The role in role.yaml grants
// them.
var permissions = []string{
	"get pods", "list pods", "watch pods", "get pods/log",
	"update pods/ephemeralcontainers", "get pods/exec", "create pods/exec", "get pods/portforward", "create pods/portforward",
	"list configmaps", "create configmaps", "delete configmaps",
}

// Only some faults need these permissions. Machines (Kubernetes nodes) belong to no namespace, so only a ClusterRole can grant
// the permissions for them.
var further = map[control.Ability][]string{
	control.Kill:       {"patch pods", "delete pods"},
	control.BreakDisks: {"patch pods", "delete pods"},
	control.Drain:      {"create pods/eviction", "update configmaps", "get nodes", "patch nodes"},
	control.PowerOff:   {"update configmaps"},
	control.Resize: {"patch pods", "delete pods", "get persistentvolumeclaims", "delete persistentvolumeclaims",
		"get statefulsets/scale", "patch statefulsets/scale", "update configmaps"},
}

// check returns an error if the user lacks a permission, or if the cluster does not allow an agent in the pods. check
// changes nothing in the cluster.
func (c *Cluster) check(ctx context.Context) error {
	if err := c.kubectl.may(ctx, permissions); err != nil {
		return err
	}
	n := c.all()[0] // one check is enough, because all pods have the same template
	if _, err := c.addAgent(ctx, n, "?dryRun=All"); err != nil {
		return fmt.Errorf("kubernetes: cannot add the agent, which needs the capabilities %s, to pod %s: %w",
			strings.Join(capabilities, ", "), n.name, err)
	}
	return nil
}

func (k kubectl) may(ctx context.Context, permissions []string) error {
	return control.Parallel(permissions, func(permission string) error {
		verb, resource, _ := strings.Cut(permission, " ")
		resource, subresource, _ := strings.Cut(resource, "/")
		answer, err := k.run(ctx, nil, "auth", "can-i", verb, resource, "--subresource", subresource)
		refused := answer == "no" || strings.HasPrefix(answer, "no - ") // some clusters add a reason to the answer
		if refused && resource == "nodes" {
			return fmt.Errorf("kubernetes: you have no permission to %s, which belong to no namespace; "+
				"apply harness/cluster/kubernetes/role.yaml, and run "+
				"kubectl create clusterrolebinding raftlab --clusterrole raftlab-drain --user NAME: %w", permission, harness.ErrUnsupported)
		}
		if refused {
			return fmt.Errorf("kubernetes: you have no permission to %s in namespace %s; "+
				"the role in harness/cluster/kubernetes/role.yaml grants it: %w",
				permission, k.namespace, harness.ErrUnsupported)
		}
		return err
	})
}

// onAMD64 returns an error if the API server runs on another type of processor. The other machines usually have the same type.
func (k kubectl) onAMD64(ctx context.Context) error {
	version, err := k.run(ctx, nil, "get", "--raw", "/version")
	if err == nil && !strings.Contains(version, "linux/amd64") {
		err = fmt.Errorf("kubernetes: the lab can change clocks and break disks only on amd64 processors: %w", harness.ErrUnsupported)
	}
	return err
}

// HasArgument reports whether a container of the pods was started with this argument. HasArgument also works for a Cluster that New
// returned.
func (c *Cluster) HasArgument(argument string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), canTimeout)
	defer cancel()
	k, err := connect(ctx, kubectl{context: c.options.Context, namespace: c.options.Namespace})
	if err != nil {
		return false // Start reports the error
	}
	found, _ := k.pods(ctx, c.options.Selector)
	return slices.ContainsFunc(found, func(p pod) bool {
		return slices.ContainsFunc(p.Spec.Containers, func(c container) bool { return slices.Contains(c.Args, argument) })
	})
}
