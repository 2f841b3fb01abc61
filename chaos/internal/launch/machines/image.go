package machines

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/chaos/internal/launch/dockerfile"
	"raftlab/internal/compose/projectcopy"
)

// build returns how the project builds the image of the node, or nil. One service may build the image for the others.
func (n *node) build() *types.BuildConfig {
	if n.Build != nil {
		return n.Build
	}
	for _, name := range n.project.ServiceNames() {
		if other := n.project.Services[name]; projectcopy.Builds(n.project, other, n.Image) {
			return other.Build
		}
	}
	return nil
}

// readImage reads the Dockerfile of the node, if the project has it.
func (n *node) readImage() {
	n.image = &dockerfile.Image{}
	b := n.build()
	if b == nil {
		n.origin = "the image " + strings.TrimSuffix(n.Image, ":latest")
		n.limit("virtual time did not read %s, so the nodes lacked its ENTRYPOINT, CMD, ENV and files", n.origin)
		return
	}

	n.origin = "the build of " + n.shown(b.Context)
	n.recipe = fmt.Sprintf("%q %q %q %q", b.Dockerfile, b.DockerfileInline, b.Target, b.Args.ToMapping())
	text := []byte(b.DockerfileInline)
	file := "dockerfile_inline"
	if len(text) == 0 {
		file = b.Dockerfile
		if !filepath.IsAbs(file) {
			file = filepath.Join(b.Context, file)
		}
		var err error
		if text, err = os.ReadFile(file); errors.Is(err, fs.ErrNotExist) { // the context may also be a URL
			n.limit("virtual time did not find %s, so the nodes lacked its ENTRYPOINT, CMD, ENV and files", n.shown(file))
			return
		} else if err != nil {
			n.refuse("%v", err)
			return
		}
	}

	image, err := dockerfile.Read(dockerfile.Build{Text: text, Context: b.Context, Target: b.Target, Args: b.Args.ToMapping()})
	if err != nil {
		n.refuse("%s: %v", n.shown(file), err)
		return
	}
	n.image = image
	if image.HasRun {
		n.limit("virtual time built the program without the RUN lines of %s", n.shown(file))
	}
	if image.Base != "scratch" {
		n.limit("in virtual time, the nodes lacked the files of their base image %s", image.Base)
	}
	if image.User != "" {
		n.ignored = append(n.ignored, "USER")
	}
	if image.StopSignal != "" {
		n.ignored = append(n.ignored, "STOPSIGNAL")
	}
}

// shown returns a path relative to the project.
func (r *reader) shown(file string) string {
	if relative, err := filepath.Rel(r.project.WorkingDir, file); err == nil {
		return relative
	}
	return file
}

// plainBase matches the usual base images that have no ENTRYPOINT, according to their Dockerfiles in the official library and to
// GoogleContainerTools/distroless.
var plainBase = regexp.MustCompile(`^(docker\.io/)?(library/)?(scratch|alpine|busybox|debian|ubuntu|golang)([:@]|$)|` +
	`/distroless/(static|base|cc)\b`)

// mayHaveEntrypoint reports whether the image may have an ENTRYPOINT that the files do not show.
func (n *node) mayHaveEntrypoint() bool {
	return n.Entrypoint == nil && n.image.Entrypoint == nil && !plainBase.MatchString(n.image.Base)
}
