package launch

import (
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/launch/machines"
	"raftlab/chaos/schedule"
	"raftlab/internal/backend/containers"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/folder"
)

// spares are the services of a folder that can join its cluster as new nodes.
type spares struct {
	services []string
	nodes    int      // a service may have replicas
	profiles []string // that enable them, and the other services
}

func sparesIn(f *folder.Folder, project *types.Project) (s spares) {
	if f.Application() {
		return s
	}

	s.services = composefile.Spares(project)
	s.profiles = append(slices.Clone(project.Profiles), containers.SpareProfile)
	for _, name := range s.services {
		s.nodes += len(machines.Containers(project.DisabledServices[name]))
	}
	return s
}

// spares returns the spare services of the project. Only a cluster in a private copy has any.
func (pr userProject) spares() spares {
	f := pr.folder
	if f == nil || f.Application() || pr.Project != "" {
		return spares{}
	}

	project, err := readFolder(f, pr.Profile)
	if err != nil { // the backend reports it
		return spares{}
	}
	return sparesIn(f, project)
}

// asNodes returns the settings in which the spare services are nodes.
func (s spares) asNodes(settings ProjectSettings) ProjectSettings {
	if len(s.services) == 0 {
		return settings
	}

	settings.Profile = strings.Trim(strings.Join(s.profiles, ","), ",")
	if settings.Services != "" {
		nodes := slices.Concat(composefile.Names(settings.Services), s.services)
		settings.Services = strings.Join(slices.Compact(slices.Sorted(slices.Values(nodes))), ",")
	}
	return settings
}

// fitSpares drops the events of the draft that need more spare nodes than remain, and lists them in d.unsupported.
func (pr userProject) fitSpares(d *draft) {
	if swarm.NewNodes(d.Events...) == 0 {
		return
	}
	left := pr.spares().nodes
	if left == 0 { // the backend makes its own nodes, or refuses these faults
		return
	}

	var kept []schedule.Event
	for _, e := range d.Events {
		if swarm.NewNodes(e) > left {
			d.unsupported = append(d.unsupported, fmt.Sprintf("%s: %v", e, containers.ErrNoSpares))
			continue
		}
		left -= swarm.NewNodes(e)
		kept = append(kept, e)
	}
	d.Events = kept
}
