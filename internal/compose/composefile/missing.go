package composefile

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// NoFileError says that a folder has no compose file with a default name. It counts as fs.ErrNotExist.
type NoFileError struct {
	Dir    string
	Others []string // paths of the compose files in Dir that have other names
}

func (NoFileError) Is(target error) bool { return target == fs.ErrNotExist }

func (e NoFileError) Error() string {
	if len(e.Others) == 0 {
		return fmt.Sprintf("the directory %s has no compose file, such as %s", e.Dir, DefaultNames[0])
	}
	return fmt.Sprintf("the directory %s has no compose file with a default name, but it has %s", e.Dir, strings.Join(e.Others, ", "))
}

// otherFiles returns the YAML files in dir that look like compose files, by their name or by their services.
func otherFiles(dir string) (paths []string) {
	entries, _ := os.ReadDir(dir) // the result is only a hint
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		isYAML := filepath.Ext(path) == ".yml" || filepath.Ext(path) == ".yaml"
		info, err := os.Stat(path)
		if !isYAML || err != nil || !info.Mode().IsRegular() {
			continue
		}

		services, _ := Extension([]string{path}, "services") // a file that cannot be read has none
		if strings.Contains(entry.Name(), "compose") || len(services.Fields) > 0 {
			paths = append(paths, path)
		}
	}
	return paths
}

// subfolderDepth is enough for deploy/docker/compose.yaml.
const subfolderDepth = 2

// InSubfolders returns the compose files in the folders below dir, the nearest first. It skips hidden folders and foreign code.
func InSubfolders(dir string) (paths []string) {
	parents := []string{dir}
	for range subfolderDepth {
		var folders []string
		for _, parent := range parents {
			entries, _ := os.ReadDir(parent) // the result is only a hint
			for _, entry := range entries {
				name := entry.Name()
				skipped := name[0] == '.' || name == "vendor" || name == "node_modules" || name == "runs"
				if entry.IsDir() && !skipped {
					folders = append(folders, filepath.Join(parent, name))
				}
			}
		}

		for _, folder := range folders {
			paths = append(paths, otherFiles(folder)...)
		}
		parents = folders
	}
	return paths
}
