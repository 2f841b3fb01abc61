package composefile

import (
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/internal/backend/containers"
)

// Spares returns the names of the spare services. A service that another profile enables is an ordinary one.
func Spares(project *types.Project) []string {
	return slices.DeleteFunc(project.DisabledServiceNames(), func(name string) bool {
		return !slices.Contains(project.DisabledServices[name].Profiles, containers.SpareProfile)
	})
}
