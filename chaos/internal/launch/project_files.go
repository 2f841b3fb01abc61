package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/chaos/internal/launch/dockerfile"
	"raftlab/harness/cluster/compose"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/folder"
	"raftlab/internal/text/suggest"
)

// This file reads compose files without Docker, and matches names against their services.

// readProject reads a compose project, without Docker.
func readProject(o compose.Options) (*types.Project, error) {
	source, err := locateProject(o)
	if err != nil {
		return nil, err
	}
	return source.Load(context.Background())
}

// readFolder reads the project of a folder with the profiles in a value of --profile.
func readFolder(f *folder.Folder, profiles string) (*types.Project, error) {
	return readProject(folderOptions(f, profiles))
}

func folderOptions(f *folder.Folder, profiles string) compose.Options {
	o := optionsWithFiles(f.Values()["compose"])
	o.Profiles = composefile.Names(profiles)
	o.Env = f.Env()
	return o
}

// locateProject finds the files that the options select, with their overrides and .env.
func locateProject(o compose.Options) (composefile.Source, error) {
	if o.File != "" {
		o.Files = []string{o.File}
	}
	if len(o.Files) == 0 {
		return composefile.Source{}, errors.New("the project has no file")
	}
	return composefile.Locate(o.Files, o.Profiles, o.Env)
}

// optionsWithFiles returns options with the files in a value of --compose.
func optionsWithFiles(text string) (c compose.Options) {
	_, err := os.Stat(text)
	if err == nil { // the path may contain a comma
		c.File = text
	} else if text != "" {
		c.Files = strings.Split(text, ",")
	}
	return c
}

// selectNodes returns the services that the value of --nodes selects. An empty value selects all.
func selectNodes(project *types.Project, patterns string) (nodes []string, err error) {
	for _, pattern := range composefile.Names(cmp.Or(patterns, "*")) {
		selected := slices.DeleteFunc(project.ServiceNames(), func(name string) bool {
			match, _ := path.Match(pattern, name) // an invalid pattern matches nothing
			return !match
		})
		if len(selected) == 0 {
			return nil, notInProject("--nodes", pattern, project)
		}
		nodes = append(nodes, selected...)
	}
	return slices.Compact(slices.Sorted(slices.Values(nodes))), nil
}

// notInProject returns the error for a flag that names a missing service, with a suggestion.
func notInProject(flag, name string, project *types.Project) error {
	hint := suggest.Hint(name, project.ServiceNames(), "")
	if names(name, project.DisabledServiceNames()) {
		hint = composefile.Inactive(project)
	}
	return fmt.Errorf("%s: service %q is not in the compose project; %s", flag, name, hint)
}

// names reports whether a name or pattern selects a service, or one container of a service, such as db-2.
func names(name string, services []string) bool {
	return slices.ContainsFunc(services, func(service string) bool {
		match, _ := path.Match(name, service)
		number, ofService := strings.CutPrefix(name, service+"-")
		_, err := strconv.Atoi(number)
		return match || ofService && err == nil
	})
}

// dockerfileOf returns the path of the Dockerfile of a build, unless it has one inline.
func dockerfileOf(b *types.BuildConfig) string {
	file := cmp.Or(b.Dockerfile, "Dockerfile")
	if filepath.IsAbs(file) {
		return file
	}
	return filepath.Join(b.Context, file)
}

// readDockerfile returns the image that a build describes.
func readDockerfile(b *types.BuildConfig) (*dockerfile.Image, error) {
	text := []byte(b.DockerfileInline)
	if len(text) == 0 {
		text, _ = os.ReadFile(dockerfileOf(b)) // an empty text is an error too
	}
	return dockerfile.Read(dockerfile.Build{Text: text, Context: b.Context, Target: b.Target, Args: b.Args.ToMapping()})
}
