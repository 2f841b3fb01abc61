package projectcopy

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Paths has the mounts of the container in which the lab runs: the path on the machine of the engine, by the path in the container. The
// engine resolves the source of each bind mount on its own machine. Outside of a container of the engine, Paths is nil.
type Paths map[string]string

// OnEngine returns the path by which the engine finds a file of the lab. A path that the lab does not have stays as it is.
func (p Paths) OnEngine(name string) (string, error) {
	if p == nil {
		return name, nil
	}
	resolved, err := filepath.EvalSymlinks(name)
	if os.IsNotExist(err) {
		return name, nil
	}
	if err == nil { // otherwise, only the engine may look into a parent
		name = resolved
	}

	nearest := ""
	for target := range p {
		if Within(name, target) && len(target) > len(nearest) {
			nearest = target
		}
	}
	if p[nearest] == "" {
		return "", fmt.Errorf("the lab runs in a container, and the Docker daemon can't see its %s; put it in a volume or a bind mount", name)
	}
	return filepath.Join(p[nearest], strings.TrimPrefix(name, nearest)), nil
}

// InLab is the reverse of OnEngine, for a project that already names the paths of the engine, as with ${LOCAL_WORKSPACE_FOLDER}.
func (p Paths) InLab(name string) string {
	if _, err := os.Stat(name); !os.IsNotExist(err) {
		return name
	}

	nearest := ""
	for target, source := range p {
		if len(source) > len(p[nearest]) && Within(name, source) {
			nearest = target
		}
	}
	if nearest == "" {
		return name
	}
	return filepath.Join(nearest, strings.TrimPrefix(name, p[nearest]))
}

// ExplainUnseen adds advice to the error of a command of Docker that has `said` that a file is missing, although the lab sees it.
func ExplainUnseen(failed error, said string, files ...string) error {
	for line := range strings.Lines(said) {
		for _, file := range files {
			_, err := os.Stat(file)
			if err == nil && strings.Contains(line, file) && strings.Contains(strings.ToLower(line), "no such file") {
				return fmt.Errorf("the docker CLI can't see %s; Docker's snap package has a private /tmp, so %s: %w",
					file, SnapAdvice, failed)
			}
		}
	}
	return failed
}

// SnapAdvice follows from the interface `home`, which excludes hidden files: https://snapcraft.io/docs/home-interface
const SnapAdvice = "keep the project in your home directory, and point TMPDIR at a non-hidden directory there"
