package kubernetes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster/links"
	"raftlab/internal/backend/containers"
	"raftlab/internal/sleep"
)

// pod is the part of a Pod that the lab reads.
type pod struct {
	Metadata struct {
		Name            string     `json:"name"`
		UID             string     `json:"uid"`
		Deleted         *time.Time `json:"deletionTimestamp"`
		OwnerReferences []owner    `json:"ownerReferences"`
		Finalizers      []string   `json:"finalizers"`
	} `json:"metadata"`
	Spec struct {
		Machine     string      `json:"nodeName"`
		HostNetwork bool        `json:"hostNetwork"`
		Grace       int         `json:"terminationGracePeriodSeconds"`
		Volumes     []volume    `json:"volumes"`
		Subdomain   string      `json:"subdomain"`
		Containers  []container `json:"containers"`
	} `json:"spec"`
	Status struct {
		PodIPs []struct {
			IP netip.Addr `json:"ip"`
		} `json:"podIPs"`
		Containers []containerStatus `json:"containerStatuses"`
		Ephemeral  []containerStatus `json:"ephemeralContainerStatuses"`
	} `json:"status"`
}

type volume struct {
	Claim *struct {
		Name string `json:"claimName"`
	} `json:"persistentVolumeClaim"`
	HostPath *struct{} `json:"hostPath"`
	EmptyDir *struct{} `json:"emptyDir"`
}

type container struct {
	Name  string   `json:"name"`
	Args  []string `json:"args"`
	Ports []struct {
		Port     int    `json:"containerPort"`
		Protocol string `json:"protocol"`
	} `json:"ports"`
	LivenessProbe *struct{} `json:"livenessProbe"`
}

type owner struct {
	Kind string `json:"kind"`
	Name string `json:"name"`
}

type containerStatus struct {
	Name     string `json:"name"`
	ID       string `json:"containerID"`
	Restarts int    `json:"restartCount"`
	State    struct {
		Running *struct {
			Started time.Time `json:"startedAt"`
		} `json:"running"`
		Terminated *termination `json:"terminated"`
		Waiting    *struct {
			Reason  string `json:"reason"`
			Message string `json:"message"`
		} `json:"waiting"`
	} `json:"state"`
	Last struct {
		Terminated *termination `json:"terminated"`
	} `json:"lastState"`
}

// addresses lists the addresses of a pod, IPv4 first.
func (p pod) addresses() (all []netip.Addr) {
	for _, ip := range p.Status.PodIPs {
		all = append(all, ip.IP)
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return all
}

// network identifies the network namespace of a pod by the id and the addresses of the pod. The containers of a pod share one
// network namespace, which survives the restart of a container. After a restart of the machine, the pod has a new network
// namespace with new addresses.
func (p pod) network() string { return fmt.Sprint(p.Metadata.UID, p.addresses()) }

// keepsData reports whether a new pod with the same name would still have the data of this pod. If the pod has no volume,
// keepsData returns true, because there is no data to lose.
func (p pod) keepsData() bool {
	temporary := false
	for _, v := range p.Spec.Volumes {
		if v.Claim != nil || v.HostPath != nil {
			return true
		}
		temporary = temporary || v.EmptyDir != nil
	}
	return !temporary
}

// claims returns the names of the PersistentVolumeClaims that the StatefulSet has made for this pod. If the pod uses another claim,
// claims returns an error, because other pods may use this claim too.
func (p pod) claims() (names []string, err error) {
	for _, v := range p.Spec.Volumes {
		if v.Claim == nil {
			continue
		}
		if !strings.HasSuffix(v.Claim.Name, "-"+p.Metadata.Name) {
			return nil, fmt.Errorf("kubernetes: cannot delete the data of pod %s, "+
				"because other pods may also use its PersistentVolumeClaim %s: %w",
				p.Metadata.Name, v.Claim.Name, harness.ErrUnsupported)
		}
		names = append(names, v.Claim.Name)
	}
	return names, nil
}

func find(all []containerStatus, name string) containerStatus {
	i := slices.IndexFunc(all, func(s containerStatus) bool { return s.Name == name })
	if i < 0 {
		return containerStatus{}
	}
	return all[i]
}

// watch keeps an up-to-date copy of the pods that match a selector.
type watch struct {
	kubectl  kubectl
	selector string
	cancel   context.CancelFunc
	done     chan struct{}

	mu      sync.Mutex
	pods    map[string]pod  // by name
	changed chan struct{}   // closed at the next change
	failed  error           // error of the last watch; nil while a watch works
	dead    map[string]bool // the ids of the containers that have ended
	deaths  containers.ExitQueue[death]

	isRecording bool // only for TakeExits
}

// watchPods starts a watch, and returns when it has listed the existing pods.
func watchPods(ctx context.Context, k kubectl, selector string) (*watch, error) {
	w := &watch{kubectl: k, selector: selector, pods: map[string]pod{}, changed: make(chan struct{}), done: make(chan struct{})}
	if err := w.list(ctx); err != nil {
		return nil, err
	}
	lasting, cancel := context.WithCancel(context.WithoutCancel(ctx))
	w.cancel = cancel
	go w.follow(lasting)
	return w, nil
}

func (w *watch) close() {
	w.cancel()
	<-w.done
}

// pods lists the pods that match a selector.
func (k kubectl) pods(ctx context.Context, selector string) ([]pod, error) {
	return list[pod](ctx, k, "pods", selector)
}

func (w *watch) list(ctx context.Context) error {
	found, err := w.kubectl.pods(ctx, w.selector)
	if err != nil {
		return err
	}
	w.update(func() {
		clear(w.pods)
		for _, p := range found {
			w.put(p)
		}
	})
	return nil
}

func (w *watch) update(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
	close(w.changed)
	w.changed = make(chan struct{})
}

// follow watches the pods until ctx ends. The API server ends a watch from time to time, so follow starts it again.
func (w *watch) follow(ctx context.Context) {
	defer close(w.done)
	for ctx.Err() == nil {
		err := w.once(ctx)
		if ctx.Err() == nil {
			err = errors.Join(err, w.list(ctx)) // a pod may have been deleted after the watch ended
		}
		w.update(func() { w.failed = err })
		sleep.For(ctx, 200*time.Millisecond)
	}
}

func (w *watch) once(ctx context.Context) error {
	s, err := w.kubectl.stream("get", "pods", "--selector", w.selector, "--output", "json", "--watch", "--output-watch-events")
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, s.Close)()

	events, write := io.Pipe()
	defer events.Close()
	var stderr strings.Builder
	go func() { write.CloseWithError(errors.Join(s.Copy(write, &stderr), io.EOF)) }()

	for decoder := json.NewDecoder(events); ; {
		var event watchEvent
		if err := decoder.Decode(&event); err != nil {
			return fmt.Errorf("kubernetes: watch pods: %w: %s", err, stderr.String())
		}

		w.apply(event)
	}
}

type watchEvent struct {
	Type   string `json:"type"`
	Object pod    `json:"object"`
}

// apply changes the copy of the pods. Only three types of events carry a pod: see WatchEvent in the API reference of Kubernetes.
func (w *watch) apply(event watchEvent) {
	name := event.Object.Metadata.Name
	w.update(func() {
		w.failed = nil
		switch event.Type {
		case "ADDED", "MODIFIED":
			w.put(event.Object)
		case "DELETED":
			w.put(event.Object)
			delete(w.pods, name)
		}
	})
}

// all returns the pods sorted by name, with n2 before n10.
func (w *watch) all() []pod {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.SortedFunc(maps.Values(w.pods), func(a, b pod) int {
		x, y := a.Metadata.Name, b.Metadata.Name
		if len(x) != len(y) {
			return len(x) - len(y)
		}
		return strings.Compare(x, y)
	})
}

// next returns a channel that is closed at the next change of any pod.
func (w *watch) next() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.changed
}

func (w *watch) pod(name string) pod {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.pods[name]
}

// await returns the named pod as soon as `fulfils` returns true for it. The parameter `what` describes this state in errors.
func (w *watch) await(ctx context.Context, name, what string, fulfils func(pod) bool) (pod, error) {
	for {
		w.mu.Lock()
		p, changed, failed := w.pods[name], w.changed, w.failed
		w.mu.Unlock()
		if fulfils(p) {
			return p, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return p, errors.Join(fmt.Errorf("kubernetes: %s is not yet %s: %w", name, what, context.Cause(ctx)), failed)
		}
	}
}

// node is a pod of a StatefulSet. If Kubernetes recreates the pod, the new pod has the same name.
type node struct {
	name      string
	address   string // for other nodes
	first     string // id of the node's first pod in this run
	container string
	port      int
	forward   forward
	agent     agent
	attaching sync.Mutex // held while the container of the agent starts

	joining sync.Mutex // held during rejoin
	joined  pod        // state of the pod when rejoin last succeeded

	clock links.Clock
	disk  disk

	mu        sync.Mutex
	paused    *links.Session // keeps the processes stopped; nil if the node is not paused
	off       string         // id of the node's container at the last time when the lab turned off its machine
	earlier   []string       // logs of the pods of this node that the lab has deleted
	signalled string         // id of the container that Restart signalled last
}
