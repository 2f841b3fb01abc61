package composefile

import (
	"os"
	"slices"
	"strings"

	"raftlab/internal/backend/containers"

	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"
)

// Scalings returns the Scaling of each service of the project that s has loaded.
func (s Source) Scalings(project *types.Project) map[string]containers.Scaling {
	variable := s.variableReplicas()
	all := map[string]containers.Scaling{}
	for name, service := range project.Services {
		switch {
		case service.GetScale() > 1:
			all[name] = containers.Scales
		case hasFixedPlace(service):
			all[name] = containers.Single
		case variable[name]:
			all[name] = containers.Scales
		case ownsData(project, service):
			all[name] = containers.Single
		default:
			all[name] = containers.Unsaid
		}
	}
	return all
}

// variableReplicas says for each service whether a variable sets its number of replicas. It does not follow `extends` and `include`.
func (s Source) variableReplicas() map[string]bool {
	variable := map[string]bool{}
	for _, path := range s.Files {
		var file struct {
			Services map[string]struct {
				Scale  string
				Deploy struct{ Replicas string }
			}
		}
		text, _ := os.ReadFile(path)    // Load has read it
		_ = yaml.Unmarshal(text, &file) // a field in another form promises nothing

		for name, service := range file.Services {
			if written := service.Scale + service.Deploy.Replicas; written != "" {
				variable[name] = strings.Contains(written, "$")
			}
		}
	}
	return variable
}

// hasFixedPlace reports whether a service has a name, an address or a port of the machine that only one container can have.
func hasFixedPlace(service types.ServiceConfig) bool {
	for _, network := range service.Networks {
		if network != nil && network.Ipv4Address+network.Ipv6Address != "" {
			return true
		}
	}

	isFixed := func(port types.ServicePortConfig) bool {
		isRange := strings.Contains(port.Published, "-")
		return port.Published != "" && port.Published != "0" && !isRange
	}
	return service.ContainerName != "" || service.NetworkMode != "" || slices.ContainsFunc(service.Ports, isFixed)
}

// ownsData reports whether a service can write to a volume or a folder that no other one has, and that is not its source code.
func ownsData(project *types.Project, service types.ServiceConfig) bool {
	mounts := map[string]int{}
	for _, other := range project.Services {
		for _, v := range other.Volumes {
			mounts[v.Source]++
		}
	}

	return slices.ContainsFunc(service.Volumes, func(v types.ServiceVolumeConfig) bool {
		isCode := v.Source == project.WorkingDir || service.Build != nil && v.Source == service.Build.Context
		return v.Source != "" && !v.ReadOnly && !isCode && mounts[v.Source] == 1
	})
}
