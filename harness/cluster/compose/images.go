package compose

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/distribution/reference"
)

// copyImages is the repository of the images that the lab builds for copies. No registry can have this name (RFC 2606).
const copyImages = "raftlab.invalid/copy"

// imageOf returns the name that the image of a service has in the user's project, in its full form.
func (p *privateCopy) imageOf(config types.ServiceConfig) string {
	name := cmp.Or(config.Image, strings.ToLower(p.project.Name+p.joint+config.Name))
	parsed, err := reference.ParseDockerRef(name)
	if err != nil { // compose reports it
		return name
	}
	return parsed.String()
}

// ownImage returns the name under which the copy builds the image of a service, or an empty string if the project does not build it. The
// name is the same in each run, so that only the first one builds. It differs between folders, such as a project and its mended copy.
func (p *privateCopy) ownImage(config types.ServiceConfig) string {
	for _, name := range p.project.ServiceNames() {
		builder := p.project.Services[name]
		if builder.Build == nil || p.imageOf(builder) != p.imageOf(config) {
			continue
		}
		how, _ := json.Marshal([]any{p.imageOf(builder), builder.Build, builder.Platform}) // they have come from a file
		return fmt.Sprintf("%s:%.80s-%.6x", copyImages, strings.TrimLeft(name, ".-"), sha256.Sum256(how))
	}
	return ""
}

// keepImages changes a service so that neither a build nor a pull moves a name of the user's images.
func (p *privateCopy) keepImages(s object, config types.ServiceConfig) {
	if config.PullPolicy != types.PullPolicyNever {
		delete(s, "pull_policy")
	}
	if image := p.ownImage(config); image != "" {
		s["image"] = image
	}
	if build, ok := s["build"].(object); ok {
		for _, field := range []string{"tags", "cache_to", "pull"} {
			delete(build, field)
		}
	}
}
