package docker

import (
	"context"
	"fmt"
	"maps"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/testcontainers/testcontainers-go"
	tclog "github.com/testcontainers/testcontainers-go/log"

	"raftlab/internal/harness/control"
)

// request returns what testcontainers must create for a node: the wishes of the system and of the user, and then the needs of the lab.
func (c *Cluster) request(ctx context.Context, m *node) (r testcontainers.GenericContainerRequest, err error) {
	spec := m.spec
	if m.build == control.OldBuild {
		spec.Image = c.options.OldImage
	}
	r, err = c.options.customized(spec)
	if err != nil {
		return r, err
	}
	user := r.ContainerRequest

	image, err := c.obtainImage(ctx, spec.Image, user)
	if err != nil {
		return r, err
	}
	r.Image, err = exemptFromMirror(image)
	if err != nil {
		return r, err
	}
	r.AlwaysPullImage = false // obtainImage has applied it, and the substitutors
	r.ImageSubstitutors = nil
	m.wanted = user.WaitingFor // see startAndWait
	r.WaitingFor = nil
	if r.Logger == nil { // the run prints its own progress
		r.Logger = tclog.NewNoopLogger()
	}

	r.Files, err = rewound(user.Files)
	if err != nil {
		return r, err
	}

	r.ExposedPorts = append([]string{fmt.Sprintf("%d/tcp", c.options.Port)}, user.ExposedPorts...)
	bindings, err := c.engine.bindings(r.ExposedPorts)
	if err != nil {
		return r, err
	}

	r.Labels = c.labels("member", m.name)
	maps.Copy(r.Labels, user.Labels)
	r.Mounts = testcontainers.Mounts(testcontainers.VolumeMount(m.volume, testcontainers.ContainerMountTarget(c.options.Data)))
	r.ConfigModifier = func(config *container.Config) {
		config.Hostname = m.name
		if user.WaitingFor == nil { // the lab checks readiness itself, but a wait strategy may ask for the health
			config.Healthcheck = &container.HealthConfig{Test: []string{"NONE"}}
		}
	}
	r.HostConfigModifier = func(hc *container.HostConfig) {
		hc.PortBindings = bindings
		// A killed node stays down until the lab starts it.
		hc.RestartPolicy = container.RestartPolicy{Name: container.RestartPolicyDisabled}
	}
	r.EndpointSettingsModifier = func(settings map[string]*network.EndpointSettings) {
		for _, s := range settings {
			s.IPAMConfig = &network.EndpointIPAMConfig{IPv4Address: m.address}
		}
	}

	if c.options.Disks {
		if err := c.onDisk(ctx, &r.ContainerRequest, c.options.Data, m.volume); err != nil {
			return r, fmt.Errorf("docker: prepare the simulated disk of %s: %w", m.name, err)
		}
		forDisk := r.HostConfigModifier
		r.HostConfigModifier = func(hc *container.HostConfig) {
			forDisk(hc)
			maps.Copy(hc.Tmpfs, user.Tmpfs)
		}
	}
	r.Mounts = append(r.Mounts, user.Mounts...)
	c.options.modify(&r.ContainerRequest, user)
	return r, c.engine.killOnStop(ctx, &r.ContainerRequest)
}

// bindings publishes ports such as 8000/tcp or 9000-9002.
func (e *engine) bindings(ports []string) (network.PortMap, error) {
	bindings := network.PortMap{}
	for _, text := range ports {
		all, err := network.ParsePortRange(text)
		if err != nil {
			return nil, fmt.Errorf("%w: the port %q: %w", control.ErrOption, text, err)
		}
		for port := range all.All() {
			bindings[port] = []network.PortBinding{e.binding()}
		}
	}
	return bindings, nil
}
