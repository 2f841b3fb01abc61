package docker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"

	"raftlab/harness"
	"raftlab/internal/backend/containers"
)

// This file creates empty raftd nodes in a compose project. Each is modeled on an existing node, but can write to none of its volumes.

// ownPrefix begins the names of these nodes. It is not n, because the user may have added an n6 outside of the compose file.
const ownPrefix = "lab"

// AddRaftd starts an empty node, which joins the cluster by itself. A sweep of the run removes it from the cluster again.
func (c *Containers) AddRaftd(ctx context.Context) (harness.Node, error) {
	c.adding.Lock()
	defer c.adding.Unlock()

	nodes := c.Nodes()
	own := len(c.OwnNodes())
	if c.borrowed && own+1 >= len(nodes)-own {
		return harness.Node{}, fmt.Errorf("docker: the lab adds fewer members than the project has nodes (%d), "+
			"so that your nodes keep a quorum on their own", len(nodes)-own)
	}

	model, err := c.node(nodes[0].Name)
	if err != nil {
		return harness.Node{}, err
	}
	n := &node{name: c.unusedName(), port: model.port, own: true}
	place, _ := c.Joining(harness.Node{Name: n.name, Address: net.JoinHostPort(n.name, strconv.Itoa(n.port))})
	n.diskAgent = model.diskAgent
	n.container, err = c.createRaftd(ctx, c.objectName(n.name), model.id(), n.port, place)
	if err != nil {
		return harness.Node{}, err
	}

	c.mu.Lock()
	c.known[n.name] = n
	c.mu.Unlock()
	c.SetAddresses(n.name, nil)

	err = c.Start(ctx, n.name)
	if err != nil {
		return harness.Node{}, err
	}
	c.Put(place)
	return place, nil
}

// OwnNodes returns the nodes that AddRaftd has added, oldest first.
func (c *Containers) OwnNodes() (names []string) {
	for _, place := range c.Nodes() {
		n, err := c.node(place.Name)
		if err == nil && n.own {
			names = append(names, n.name)
		}
	}
	return names
}

func (c *Containers) unusedName() string {
	for number := 1; ; number++ {
		name := ownPrefix + strconv.Itoa(number)
		_, unknown := c.node(name)
		if unknown != nil {
			return name
		}
	}
}

// WipeRaftd replaces the stopped container of a node in a private copy with an empty one that has the same address.
func (c *Containers) WipeRaftd(ctx context.Context, name string) error {
	n, err := c.ended(ctx, name, "wipe")
	if err != nil {
		return err
	}
	nodes := c.Nodes()
	i := slices.IndexFunc(nodes, func(other harness.Node) bool { return other.Name == name })
	if c.borrowed || i < 0 {
		return fmt.Errorf("docker: cannot wipe %s: it is not part of a private copy", name)
	}

	place, _ := c.Joining(nodes[i])
	n.mu.Lock()
	defer n.mu.Unlock()
	id, err := c.createRaftd(ctx, fmt.Sprintf("%s.%d", c.objectName(name), len(n.earlier)+2), n.container, n.port, place)
	if err != nil {
		return err
	}

	n.earlier = append(n.earlier, n.container)
	n.container = id
	n.policy = restartPolicy{}
	c.Put(place)
	return nil
}

// createRaftd creates the container of an empty node, and does not start it.
func (c *Containers) createRaftd(ctx context.Context, name, modelID string, port int, place harness.Node) (id string, err error) {
	model, err := c.engine.inspect(ctx, modelID)
	if err != nil {
		return "", fmt.Errorf("docker: inspect the model for %s: %w", place.Name, late(err))
	}
	wrapper, raftd := raftdIn(model)
	err = checkModel(model, raftd, port)
	if err != nil {
		return "", fmt.Errorf("docker: cannot create a node like %s: %w", model.Config.Labels[composeService], err)
	}

	argv := slices.Concat(wrapper, raftd.Joining(fmt.Sprintf(":%d", port), place.Address, place.Join))
	clientPort := network.MustParsePort(strconv.Itoa(port))
	config := *model.Config
	config.Image = model.Image // its name may have moved to another build
	config.Hostname = place.Name
	config.Entrypoint = argv[:1]
	config.Cmd = argv[1:]
	config.Healthcheck = &container.HealthConfig{Test: []string{"NONE"}}
	config.ExposedPorts = network.PortSet{clientPort: {}}

	// These labels let later commands adopt the container. The user's labels would attract traffic from a proxy, so it gets none of them.
	config.Labels = map[string]string{
		composeProject: c.project, composeService: place.Name, composeNumber: "1", composeOneOff: "False",
		labelDisk: model.Config.Labels[labelDisk],
	}
	labels := c.memberLabels(model, cmp.Or(raftd.Flag("data"), containers.RaftdVolume), place)
	maps.Copy(config.Labels, labels)

	host := hostConfigLike(model)
	host.RestartPolicy = container.RestartPolicy{}
	host.PortBindings = network.PortMap{clientPort: {c.engine.binding()}}
	host.Binds = nil
	host.VolumesFrom = nil
	host.Mounts = mountsLike(model, labels)

	alias, _, _ := net.SplitHostPort(place.Address)
	networks := map[string]*network.EndpointSettings{}
	replacesModel := model.Config.Labels[composeService] == place.Name
	for name, old := range model.NetworkSettings.Networks {
		networks[name] = &network.EndpointSettings{Aliases: []string{alias}}
		if replacesModel { // it keeps a fixed IP address
			networks[name].IPAMConfig = old.IPAMConfig
		}
	}

	id, err = c.engine.createIn(ctx, networks, client.ContainerCreateOptions{Name: name, Config: &config, HostConfig: &host})
	if err == nil && model.Config.Labels[labelDisk] != "" {
		err = c.giveDiskAgent(ctx, id)
	}
	if err != nil {
		return "", fmt.Errorf("docker: create %s: %w", place.Name, late(err))
	}
	return id, nil
}

func checkModel(model container.InspectResponse, raftd containers.RaftdCommand, port int) error {
	hasCertificate := func(variable string) bool { return strings.HasPrefix(variable, "RAFTD_TLS_CERT=") }
	switch {
	case raftd == nil:
		return errors.New("its command is not raftd")
	case port == 0:
		return errors.New("it publishes no port, or several")
	case raftd.Flag("tls-cert") != "" || slices.ContainsFunc(model.Config.Env, hasCertificate):
		return errors.New("it uses TLS, and the lab has no certificate for a new node")
	}
	return nil
}

// memberLabels returns the labels for the container and the volume of a new node. The model has its data in the directory `data`.
func (c *Containers) memberLabels(model container.InspectResponse, data string, place harness.Node) map[string]string {
	labels := c.labels("member", place.Name)
	if !c.borrowed {
		return labels
	}

	labels[labelMember] = place.Address
	labels[labelMemberOf] = c.project
	for _, m := range model.Mounts {
		if strings.HasPrefix(data+"/", m.Destination+"/") {
			labels[labelWitness] = m.Name
		}
	}
	return labels
}

// mountsLike gives a container its own volumes for data, and read-only access to all other mounts of the model, such as a token file.
func mountsLike(model container.InspectResponse, labels map[string]string) (mounts []mount.Mount) {
	for _, m := range model.Mounts {
		like := mount.Mount{Type: m.Type, Target: m.Destination}
		switch {
		case m.Destination == containers.RaftdVolume || m.Destination == diskBack:
			like.Type = mount.TypeVolume
			like.VolumeOptions = &mount.VolumeOptions{Labels: labels}
		case m.Type == mount.TypeVolume:
			like.Source = m.Name
			like.ReadOnly = true
		case m.Type == mount.TypeBind:
			like.Source = m.Source
			like.ReadOnly = true
		default:
			continue
		}
		mounts = append(mounts, like)
	}
	return mounts
}

func (c *Containers) giveDiskAgent(ctx context.Context, id string) error {
	agent, err := c.readAgent(ctx)
	if err != nil {
		return err
	}
	return c.engine.give(ctx, id, diskBack, file{path.Base(volumeAgent), 0o755, agent})
}
