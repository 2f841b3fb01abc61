package composefile

import (
	"errors"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
)

// SpareProfile marks the services that join a cluster as new, empty nodes. Because of the profile, `docker compose up` does not start them.
const SpareProfile = "raftlab-spare"

// ErrNoSpares means that a project has no spare node, or that a run has used them all.
var ErrNoSpares = errors.New("each new node needs a spare service in the compose file, with `profiles: [" + SpareProfile + "]`")

// Spares returns the names of the spare services. A service that another profile enables is an ordinary one.
func Spares(project *types.Project) []string {
	return slices.DeleteFunc(project.DisabledServiceNames(), func(name string) bool {
		return !slices.Contains(project.DisabledServices[name].Profiles, SpareProfile)
	})
}
