package projectcopy

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/distribution/reference"
)

// This file keeps the services of a copy away from what is not a part of it.

// WithoutTools returns the project without the services that reach out of it, such as a monitor or an updater. It refuses a service
// without which the test would mean little: a node, one that the project builds, or one that another needs. `isNode` may be nil.
func WithoutTools(project *types.Project, isNode func(string) bool) (_ *types.Project, leftOut []Omission, err error) {
	for _, name := range project.ServiceNames() {
		config := project.Services[name]
		how, advice := reachesOut(project, config)
		if how == "" {
			continue
		}

		_, built := builderOf(project, config)
		if built || isNode != nil && isNode(name) || needed(project, name) || len(project.Services) == 1 {
			return nil, nil, fmt.Errorf("%s %s, so the test could change your other programs and their data; %s", name, how, advice)
		}
		project = project.WithServicesDisabled(name)
		leftOut = append(leftOut, Omission{Service: name, Why: "it " + how})
	}
	return project, leftOut, nil
}

// ServiceNamed returns the service that a text such as container:NAME refers to, or an empty string.
func ServiceNamed(project *types.Project, text string) string {
	container, named := strings.CutPrefix(text, types.ContainerPrefix)
	for _, name := range project.ServiceNames() {
		if named && container != "" && project.Services[name].ContainerName == container {
			return name
		}
	}
	return ""
}

// WithoutMode divides an element of volumes_from.
func WithoutMode(from string) (source, mode string) {
	source = strings.TrimSuffix(strings.TrimSuffix(from, ":ro"), ":rw")
	return source, from[len(source):]
}

// reachesOut says how a service could change what is not a part of the copy, and what the user can do. Both are empty if it cannot.
func reachesOut(project *types.Project, config types.ServiceConfig) (how, advice string) {
	foreign := func(from string) bool {
		container, _ := WithoutMode(from)
		return strings.HasPrefix(from, types.ContainerPrefix) && ServiceNamed(project, container) == ""
	}

	const profile = "give the service a profile, which leaves it out"
	mode := config.NetworkMode
	isOfAnother := strings.HasPrefix(mode, types.ServicePrefix) || strings.HasPrefix(mode, types.ContainerPrefix)
	switch {
	case mode == "host":
		return "uses the host network", "remove network_mode, and reach the other services by their names"
	case foreign(mode):
		return "uses the network of a container outside the project", "write network_mode: service:NAME"
	case !isOfAnother && !slices.Contains([]string{"", "none", "bridge", "default"}, mode):
		return "joins the network " + mode + " by its network_mode", "name this network in the field networks"
	case slices.ContainsFunc(config.VolumesFrom, foreign):
		return "uses the volumes of a container outside the project", "name a service in volumes_from"
	case foreign(config.Pid) || foreign(config.Ipc):
		return "shares the processes or the memory of a container outside the project", "write service:NAME in pid and ipc"
	case config.UseAPISocket:
		return "uses the Docker socket", profile
	}

	for _, device := range config.Devices {
		mayWrite := device.Permissions == "" || strings.Contains(device.Permissions, "w")
		if mayWrite && strings.HasPrefix(device.Source, "/") && !statelessDevice.MatchString(device.Source) {
			return "can write to the device " + device.Source, "use a volume instead, or " + profile
		}
	}

	for _, m := range config.Volumes {
		switch { // :ro does not protect a socket
		case m.Type != types.VolumeTypeBind || !IsSocket(m.Source):
		case !IsEngineSocket(m.Source):
			return "mounts the socket " + m.Source, "make its server a service of the project, or " + profile
		case !onlyWatchesEngine(config):
			return "mounts the socket " + m.Source, "let it work without this socket, or " + profile
		case !m.ReadOnly:
			return "mounts the socket " + m.Source, "add :ro, or " + profile
		}
	}
	return "", ""
}

// onlyWatchesEngine reports whether a service is known to change no container. An application behind Traefik has no routes without it.
func onlyWatchesEngine(config types.ServiceConfig) bool {
	image, err := reference.ParseNormalizedNamed(config.Image)
	return err == nil && config.Build == nil && reference.Path(image) == "library/traefik"
}

// statelessDevice matches the devices in which a container cannot change what others keep there.
var statelessDevice = regexp.MustCompile(`^/dev/(null|zero|full|u?random|fuse|net/tun|kvm|kfd|dri(/.*)?|nvidia.*)$`)

// IsSocket is also true for a named pipe. It trusts the name too, because the socket may exist only on the machine of the engine.
func IsSocket(path string) bool {
	info, err := os.Stat(path)
	return strings.HasSuffix(path, ".sock") || err == nil && info.Mode()&(fs.ModeSocket|fs.ModeNamedPipe) != 0
}

// IsEngineSocket reports whether a path has the usual name of the socket of an engine.
func IsEngineSocket(path string) bool {
	return slices.Contains([]string{"docker.sock", "podman.sock"}, filepath.Base(path))
}

// needed reports whether another service requires this one. The loader of compose also counts links, network_mode and volumes_from.
func needed(project *types.Project, name string) bool {
	named := func(from string) bool {
		container, _ := WithoutMode(from)
		return ServiceNamed(project, container) == name
	}
	for _, other := range project.Services {
		if other.DependsOn[name].Required || named(other.NetworkMode) || slices.ContainsFunc(other.VolumesFrom, named) {
			return true
		}
	}
	return false
}
