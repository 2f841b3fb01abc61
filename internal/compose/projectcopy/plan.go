// Package projectcopy decides what the private copy of a compose project contains: which services, which folders of the machine, and
// which images. Containers and virtual time both follow it, so that they test the same project, and change nothing of the user.
package projectcopy

import (
	"fmt"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
)

// Plan is what is known about a copy before anything starts.
type Plan struct {
	Services []string
	LeftOut  []Omission
	Folders  []Folder
	Limits   []string // a sentence for each other difference from the project
}

// Omission is a service that the copy lacks.
type Omission struct {
	Service string
	Why     string // such as "it uses the network of the host"
}

// Limit returns the sentence for the result of a run.
func (o Omission) Limit() string { return fmt.Sprintf("%s was left out, because %s", o.Service, o.Why) }

// IsForeign reports whether the addresses of a network belong to others. A bridge with the subnet of a macvlan network would take over the
// route of this machine to its local network.
func IsForeign(n types.NetworkConfig) bool {
	return bool(n.External) || n.Driver == "macvlan" || n.Driver == "ipvlan"
}

// Replaced returns a sentence for each volume and network through which the services would reach data or programs outside the project,
// except for the volumes that the copy has `kept`.
func Replaced(project *types.Project, kept ...string) (limits []string) {
	used := project.WithoutUnnecessaryResources()

	for _, name := range used.VolumeNames() {
		volume := used.Volumes[name]
		hasPlugin := volume.Driver != "" && volume.Driver != "local"
		onDevice := volume.DriverOpts["device"] != "" && volume.DriverOpts["type"] != "tmpfs" && BoundDir(volume) == ""
		isOutside := bool(volume.External) || hasPlugin || onDevice
		if isOutside && !slices.Contains(kept, name) {
			limits = append(limits, fmt.Sprintf("the copy had a new, empty volume instead of the external volume %s", name))
		}
	}

	for _, name := range used.NetworkNames() {
		if IsForeign(used.Networks[name]) {
			limits = append(limits, fmt.Sprintf("the copy had its own network instead of the external network %s", name))
		}
	}
	return limits
}
