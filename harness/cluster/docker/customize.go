package docker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"path"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/wait"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sorted"
)

// With returns the backend with options of testcontainers for each node, such as WithFiles, WithEnv and WithWaitStrategy:
//
//	docker.Backend{}.With(testcontainers.WithWaitStrategy(wait.ForLog("listening")))
//
// The start of the cluster waits for the strategy at one node after the other, once the node is ready. A node that restarts or joins
// later needs only the method Ready of the system.
//
// The lab names, connects, starts and kills the containers itself. Start refuses an option that would change this, such as WithName,
// a network, a restart policy, a log consumer or a hook around a start. It also refuses one that contradicts the Spec of the system.
func (b Backend) With(options ...testcontainers.ContainerCustomizer) Backend {
	added := &customizers{options: options, waiting: new(sync.Mutex)}
	if b.customizers != nil {
		added.options = slices.Concat(b.customizers.options, options)
		added.waiting = b.customizers.waiting
	}
	b.customizers = added
	return b
}

type customizers struct {
	options []testcontainers.ContainerCustomizer
	// All nodes of all clusters of a backend share one wait strategy, and a strategy such as ForLog or ForHTTP writes to its own fields.
	waiting *sync.Mutex
}

// openFields has the fields of a request that an option may set.
var openFields = []string{
	"Entrypoint", "Cmd", "Env", "Labels", "ExposedPorts", "Mounts", "Tmpfs", "Files", "WaitingFor", "Logger",
	"ConfigModifier", "HostConfigModifier", "LifecycleHooks", "AlwaysPullImage", "ImageSubstitutors",
}

func refuseOption(format string, args ...any) error {
	return fmt.Errorf("%w: an option of testcontainers %s", control.ErrOption, fmt.Sprintf(format, args...))
}

// customized returns what the system and the user's options want for a node.
func (o Options) customized(spec harness.Spec) (testcontainers.GenericContainerRequest, error) {
	plain := testcontainers.GenericContainerRequest{Started: true}
	plain.Image = spec.Image
	plain.Cmd = spec.Args
	plain.Env = map[string]string{control.AssertionsVariable: assertionsPath}
	for _, pair := range spec.Env {
		name, value, _ := strings.Cut(pair, "=")
		plain.Env[name] = value
	}
	if o.customizers == nil {
		return plain, nil
	}

	r := plain
	r.Cmd = slices.Clone(plain.Cmd)
	r.Env = maps.Clone(plain.Env)
	for _, option := range o.customizers.options {
		if option == nil {
			return r, refuseOption("is nil")
		}
		if err := option.Customize(&r); err != nil {
			return r, refuseOption("has failed: %v", err)
		}
	}
	return r, errors.Join(checkFields(plain, r), checkSpec(plain, r), checkHooks(r.LifecycleHooks), o.checkData(r))
}

func checkFields(plain, r testcontainers.GenericContainerRequest) error {
	for _, field := range reflect.VisibleFields(reflect.TypeOf(r)) {
		if field.Anonymous || !field.IsExported() || slices.Contains(openFields, field.Name) {
			continue
		}
		before := reflect.ValueOf(plain).FieldByIndex(field.Index).Interface()
		after := reflect.ValueOf(r).FieldByIndex(field.Index).Interface()
		if !reflect.DeepEqual(before, after) {
			return refuseOption("sets %s, which the lab does not pass on; it passes on %s", field.Name, strings.Join(openFields, ", "))
		}
	}

	for label := range r.Labels {
		if strings.HasPrefix(label, "raftlab.") {
			return refuseOption("sets the label %s, by which the lab finds its containers", label)
		}
	}
	return nil
}

func checkSpec(plain, r testcontainers.GenericContainerRequest) error {
	if len(r.Cmd) < len(plain.Cmd) || !slices.Equal(r.Cmd[:len(plain.Cmd)], plain.Cmd) {
		return refuseOption("replaces the arguments of the system; WithCmdArgs adds to them")
	}
	for name, value := range plain.Env {
		if r.Env[name] != value {
			return refuseOption("changes the variable %s, which the system sets too; set it in one place", name)
		}
	}
	return nil
}

func checkHooks(all []testcontainers.ContainerLifecycleHooks) error {
	for _, hooks := range all {
		hooks.PreCreates = nil
		hooks.PostCreates = nil
		for field, value := range reflect.ValueOf(hooks).Fields() {
			if !value.IsZero() {
				return refuseOption("has a hook in %s, but only PreCreates and PostCreates run: the lab starts and ends the nodes", field.Name)
			}
		}
	}
	return nil
}

// checkData refuses what would hide the volume of a node, or what its simulated disk would hide.
func (o Options) checkData(r testcontainers.GenericContainerRequest) error {
	data := path.Clean(o.Data)
	targets := slices.Collect(maps.Keys(r.Tmpfs))
	for _, m := range r.Mounts {
		targets = append(targets, m.Target.Target())
	}
	if slices.ContainsFunc(targets, func(target string) bool { return path.Clean(target) == data }) {
		return refuseOption("mounts %s, where each node has a volume of its own; Options.Data moves that volume", data)
	}
	if !o.Disks {
		return nil
	}

	for _, file := range r.Files {
		if strings.HasPrefix(path.Clean(file.ContainerFilePath)+"/", data+"/") {
			return refuseOption("copies a file to %s, which the simulated disk hides", file.ContainerFilePath)
		}
	}
	if len(r.Entrypoint) > 0 {
		return refuseOption("sets the entry point, which a simulated disk needs for itself; set it in the image")
	}
	return nil
}

// modify runs the user's modifiers after those of the lab. The creation fails if they change what the lab relies on.
func (o Options) modify(r *testcontainers.ContainerRequest, user testcontainers.ContainerRequest) {
	var changed []string
	r.ConfigModifier = guarded(r.ConfigModifier, user.ConfigModifier, &changed, func(c *container.Config) map[string]any {
		settings := map[string]any{"Image": c.Image, "Hostname": c.Hostname, "Labels": c.Labels[labelRun] + c.Labels[labelOwner]}
		if o.Disks {
			settings["User"] = c.User
			settings["Entrypoint or Cmd"] = fmt.Sprint(c.Entrypoint, c.Cmd)
		}
		return settings
	})

	volume := r.Mounts[0].Target.Target()
	r.HostConfigModifier = guarded(r.HostConfigModifier, user.HostConfigModifier, &changed, func(c *container.HostConfig) map[string]any {
		hasVolume := len(c.Mounts) > 0 && c.Mounts[0].Target == volume
		return map[string]any{"RestartPolicy": c.RestartPolicy, "AutoRemove": c.AutoRemove, "NetworkMode": c.NetworkMode, "Mounts": hasVolume}
	})

	check := func(context.Context, testcontainers.ContainerRequest) error {
		if len(changed) > 0 {
			return refuseOption("changes %s, on which the lab relies", strings.Join(changed, ", "))
		}
		return nil
	}
	guard := testcontainers.ContainerLifecycleHooks{PreCreates: []testcontainers.ContainerRequestHook{check}} // runs after the modifiers
	r.LifecycleHooks = append(slices.Clone(user.LifecycleHooks), guard)
}

// guarded returns a modifier that calls both, and notes which of the settings the user's has changed.
func guarded[T any](own, user func(*T), changed *[]string, settings func(*T) map[string]any) func(*T) {
	if user == nil {
		return own
	}
	return func(config *T) {
		own(config)
		before := settings(config)
		user(config)

		after := settings(config)
		for name, value := range sorted.All(before) {
			if value != after[name] {
				*changed = append(*changed, name)
			}
		}
	}
}

// drained has what the readers of WithFiles have returned. A reader gives its content once, but each container of each test needs it.
var drained = struct {
	sync.Mutex
	content map[io.Reader][]byte
}{content: map[io.Reader][]byte{}}

// rewound returns the files with readers that are at their beginning.
func rewound(files []testcontainers.ContainerFile) ([]testcontainers.ContainerFile, error) {
	drained.Lock()
	defer drained.Unlock()

	files = slices.Clone(files)
	for i, file := range files {
		if file.Reader == nil {
			continue
		}
		if !reflect.ValueOf(file.Reader).Comparable() {
			return nil, refuseOption("has a reader for %s that serves only one node; give a pointer to it", file.ContainerFilePath)
		}

		content, err := io.ReadAll(file.Reader)
		if err != nil {
			return nil, fmt.Errorf("docker: read the file for %s: %w", file.ContainerFilePath, err)
		}
		if len(content) > 0 {
			drained.content[file.Reader] = content
		}
		files[i].Reader = bytes.NewReader(drained.content[file.Reader])
	}
	return files, nil
}

// usersStrategy returns the user's wait strategy for a node, or nil.
func (c *Cluster) usersStrategy(m *node) wait.Strategy {
	if m.wanted == nil {
		return nil
	}
	return wait.ForNop(func(ctx context.Context, _ wait.StrategyTarget) error {
		c.options.customizers.waiting.Lock()
		defer c.options.customizers.waiting.Unlock()

		err := m.wanted.WaitUntilReady(ctx, waitTarget{m.created, c, m.name})
		if err != nil {
			return fmt.Errorf("%s does not meet the wait strategy: %w", m.name, err)
		}
		return nil
	})
}

// waitTarget lets a wait strategy reach a node as clients do. From a container, testcontainers would try a gateway, at which no port is
// published.
type waitTarget struct {
	*testcontainers.DockerContainer
	cluster *Cluster
	node    string
}

func (w waitTarget) Host(ctx context.Context) (string, error) {
	endpoint, err := w.cluster.Endpoint(ctx, w.node)
	if err != nil {
		return "", err
	}
	host, _, err := net.SplitHostPort(endpoint)
	return host, err
}

func (w waitTarget) MappedPort(ctx context.Context, port string) (network.Port, error) {
	if w.cluster.self.network != "" { // Host is the node's own address
		return network.ParsePort(port)
	}
	return w.DockerContainer.MappedPort(ctx, port)
}

// Inspect agrees with MappedPort. ForHTTP without a port takes the mapped port from here.
func (w waitTarget) Inspect(ctx context.Context) (*container.InspectResponse, error) {
	found, err := w.DockerContainer.Inspect(ctx)
	if err != nil || w.cluster.self.network == "" || found.NetworkSettings == nil {
		return found, err
	}

	for port, bindings := range found.NetworkSettings.Ports {
		for i := range bindings {
			bindings[i] = network.PortBinding{HostPort: port.Port()}
		}
	}
	return found, nil
}
