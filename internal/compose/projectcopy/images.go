package projectcopy

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/distribution/reference"

	"raftlab/internal/sorted"
)

// Repository has the images that the lab builds for copies, so that no name of the user moves. No registry can have it (RFC 2606).
const Repository = "raftlab.invalid/copy"

// Image returns the name under which the lab builds the image of a service, or an empty string if the project does not build it. The name
// is the same in each run, so that only the first one builds. It differs between folders, such as a project and its mended copy.
func Image(project *types.Project, s types.ServiceConfig) string {
	builder, built := builderOf(project, s)
	if !built {
		return ""
	}
	return fmt.Sprintf("%s:%.80s-%.6x", Repository, strings.TrimLeft(builder.Name, ".-"), identity(project, builder))
}

// builderOf returns the service whose field `build` makes the image of a service. Of several with the same build, it is the first.
func builderOf(project *types.Project, s types.ServiceConfig) (builder types.ServiceConfig, built bool) {
	for _, name := range project.ServiceNames() {
		other := project.Services[name]
		sameBuild := s.Build != nil && other.Build != nil && identity(project, other) == identity(project, s)
		if sameBuild || s.Build == nil && Builds(project, other, s.Image) {
			return other, true
		}
	}
	return s, s.Build != nil
}

func identity(project *types.Project, s types.ServiceConfig) [sha256.Size]byte {
	name := cmp.Or(s.Image, project.Name+"-"+s.Name)
	how, _ := json.Marshal([]any{fullName(name), s.Build, s.Platform}) // they have come from a file
	return sha256.Sum256(how)
}

// Builds reports whether `docker compose build` gives this name to the image of a service.
func Builds(project *types.Project, s types.ServiceConfig, image string) bool {
	if s.Build == nil {
		return false
	}

	names := []string{s.Image}
	if s.Image == "" { // the default of compose, and that of docker-compose 1
		names = []string{strings.ToLower(project.Name + "-" + s.Name), strings.ToLower(project.Name + "_" + s.Name)}
	}
	names = append(names, s.Build.Tags...)
	return slices.ContainsFunc(names, func(name string) bool { return fullName(name) == fullName(image) })
}

// fullName returns the name of an image with its registry and its tag.
func fullName(image string) string {
	parsed, err := reference.ParseDockerRef(image)
	if err != nil { // the build reports it
		return image
	}
	return parsed.String()
}

// baseNamed returns the other service that builds an image to which the build of `user` refers. Services of inactive profiles count,
// because a profile is the usual way to keep a base from running. A service that begins with the image whose name it takes, as for a
// patched postgres:16, means the old one.
func baseNamed(project *types.Project, user types.ServiceConfig, image string) (base types.ServiceConfig, found bool) {
	if Builds(project, user, image) {
		return base, false
	}
	for _, services := range []types.Services{project.Services, project.DisabledServices} {
		for _, service := range sorted.Values(services) {
			if Builds(project, service, image) {
				return service, true
			}
		}
	}
	return base, false
}
