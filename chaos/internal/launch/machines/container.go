package machines

import (
	"bytes"
	"cmp"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/moby/sys/user"

	"raftlab/chaos/internal/launch/dockerfile"
	"raftlab/chaos/internal/launch/images"
	"raftlab/internal/backend/containers"
	"raftlab/internal/virtual/machine"
	"raftlab/internal/virtual/overlay"
)

// This file is about the services that run from their images.

// takeImage reads the settings of the image, if it is at hand.
func (n *node) takeImage() {
	c := n.Images[n.Name].Config
	n.image = &dockerfile.Image{
		Entrypoint: c.Entrypoint, Cmd: c.Cmd, Env: types.NewMapping(c.Env), WorkDir: c.WorkingDir, User: c.User, StopSignal: c.StopSignal,
		Volumes: slices.Sorted(maps.Keys(c.Volumes)), Expose: slices.Sorted(maps.Keys(c.ExposedPorts)),
	}
}

// contain completes the machine of a service that runs from its image.
func (n *node) contain(m *machine.Machine) {
	c := &machine.Container{Root: n.Images[n.Name].Root, Health: n.health(),
		Init: n.Init != nil && *n.Init, StopGrace: containers.UsualGrace}
	m.Container = c
	m.Restart = n.restart()
	m.Args = n.words()
	if slices.Equal(n.Entrypoint, []string{""}) { // this only removes the entrypoint of the image
		m.Args = m.Args[1:]
	}

	if n.StopGracePeriod != nil {
		c.StopGrace = time.Duration(*n.StopGracePeriod)
	}
	var err error
	c.StopSignal, err = containers.ParseSignal(cmp.Or(n.StopSignal, n.image.StopSignal, "SIGTERM"))
	if err != nil {
		n.refuse("%v", err)
	}

	c.Mounts = n.mounts(*m)
	if c.Root == "" {
		return
	}
	if len(m.Args) == 0 {
		n.refuse("neither it nor its image has a command")
	}
	n.setUser(m)
}

// twin returns the machine for the commands beside the service. It has the image, the variables and the mounts of the service.
func (n *node) twin() machine.Machine {
	own := &node{reader: n.reader, ServiceConfig: n.ServiceConfig}
	own.takeImage()
	m := machine.Machine{Name: Containers(n.ServiceConfig)[0], Service: n.Name, Hosts: own.extraHosts(), Env: own.variables()}
	m.WorkDir = cmp.Or(own.WorkingDir, own.image.WorkDir)
	m.Container = &machine.Container{Root: n.Images[n.Name].Root, Mounts: own.mounts(m)}
	if m.Container.Root != "" {
		own.setUser(&m)
	}
	m.Name += "-load"
	return m
}

// setUser finds the user in the files of the image, with the library that Docker uses. Its home is the default of HOME.
func (n *node) setUser(m *machine.Machine) {
	c := m.Container
	passwd := readInside(c, "/etc/passwd")
	group := readInside(c, "/etc/group")
	name := cmp.Or(n.User, n.image.User)
	found, err := user.GetExecUser(name, &user.ExecUser{Home: "/"}, bytes.NewReader(passwd), bytes.NewReader(group))
	if err != nil {
		n.refuse("user: %v", err)
		return
	}
	added, err := user.GetAdditionalGroups(n.GroupAdd, bytes.NewReader(group))
	if err != nil {
		n.refuse("group_add: %v", err)
	}

	c.UID = uint32(found.Uid)
	c.GID = uint32(found.Gid)
	for _, gid := range slices.Compact(slices.Sorted(slices.Values(slices.Concat([]int{found.Gid}, found.Sgids, added)))) {
		c.Groups = append(c.Groups, uint32(gid))
	}
	if overlay.Variable(m.Env, "HOME") == "" {
		m.Env = append(slices.DeleteFunc(m.Env, func(v string) bool { return v == "HOME=" }), "HOME="+found.Home)
	}
}

// readInside returns a file of a container, or nothing.
func readInside(c *machine.Container, name string) []byte {
	for _, m := range c.Mounts {
		if m.Target == name {
			text, _ := os.ReadFile(m.Source) // a config may have no source
			return append(text, m.Content...)
		}
	}
	root, err := os.OpenRoot(c.Root)
	if err != nil {
		return nil
	}
	defer root.Close()
	text, _ := root.ReadFile(name[1:]) // an image need not have it
	return text
}

// restart follows https://docs.docker.com/reference/compose-file/services/#restart. Compose prefers the policy in deploy.
func (n *node) restart() (r machine.Restart) {
	condition, attempts, _ := strings.Cut(n.Restart, ":")
	r.Attempts, _ = strconv.Atoi(attempts) // most have none
	if n.Deploy != nil && n.Deploy.RestartPolicy != nil {
		condition = n.Deploy.RestartPolicy.Condition
		r.Attempts = int(valueOf(n.Deploy.RestartPolicy.MaxAttempts))
	}

	switch condition {
	case "always", "unless-stopped", "any":
		return machine.Restart{OnFailure: true, OnSuccess: true}
	case "on-failure":
		r.OnFailure = true
	case "", "no", "none":
	default:
		n.refuse("unknown restart policy %q", condition)
	}
	return r
}

// health returns the check with the defaults of https://docs.docker.com/reference/dockerfile/#healthcheck, or nil. Each setting of the
// service replaces that of the image.
func (n *node) health() *machine.Health {
	config := n.Images[n.Name].Config
	own := cmp.Or(n.HealthCheck, &types.HealthCheckConfig{})
	base := cmp.Or(config.Healthcheck, &images.Healthcheck{})
	test := base.Test
	if len(own.Test) > 0 {
		test = own.Test
	}
	if own.Disable || len(test) < 2 || test[0] == "NONE" {
		return nil
	}

	h := &machine.Health{
		Args: test[1:], Retries: cmp.Or(int(valueOf(own.Retries)), base.Retries, 3),
		Interval:      cmp.Or(time.Duration(valueOf(own.Interval)), base.Interval, usualHealthInterval),
		Timeout:       cmp.Or(time.Duration(valueOf(own.Timeout)), base.Timeout, 30*time.Second),
		StartPeriod:   cmp.Or(time.Duration(valueOf(own.StartPeriod)), base.StartPeriod),
		StartInterval: cmp.Or(time.Duration(valueOf(own.StartInterval)), base.StartInterval, 5*time.Second),
	}
	if test[0] == "CMD-SHELL" && len(config.Shell) > 0 {
		h.Args = slices.Concat(config.Shell, h.Args)
	} else if test[0] == "CMD-SHELL" {
		h.Args = slices.Concat([]string{"/bin/sh", "-c"}, h.Args)
	}
	return h
}

func valueOf[T any](p *T) (value T) {
	if p != nil {
		value = *p
	}
	return value
}
