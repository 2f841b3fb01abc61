package folder

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"raftlab/internal/compose/composefile"
)

// ComposeFile is the usual name of the file that every folder must contain. Find also accepts the other names that compose knows.
const ComposeFile = "docker-compose.yml"

// Find returns the path of the first compose file of the project in dir. Of several default files, it prefers the first with a section
// x-raftlab, and then the one that docker compose uses. If there is none, the path ends with ComposeFile.
func Find(dir string) string {
	files, _ := projectFiles(dir) // Open reports the error
	return files[0]
}

// namedFiles returns the compose files in a path such as deploy/basic.yml or compose.yml+test.yml. It returns none for a folder, and for a
// path that does not begin with a file.
func namedFiles(path string) []string {
	for _, files := range [][]string{{path}, strings.Split(path, "+")} {
		info, err := os.Stat(files[0])
		switch {
		case err != nil:
		case info.IsDir():
			return nil
		default:
			return files
		}
	}
	return nil
}

// projectFiles returns the compose files of the project in a folder or in named files, and at least one path.
func projectFiles(dir string) ([]string, error) {
	named := namedFiles(dir)
	if named != nil {
		source, err := composefile.Locate(named, nil, nil)
		return source.Files, err
	}

	usual, err := composefile.Locate([]string{dir}, nil, nil)
	if err != nil && !usual.Listed() {
		missing := filepath.Join(dir, ComposeFile)
		if !errors.As(err, new(composefile.NoFileError)) {
			_, err = os.Stat(missing)
		}
		return []string{missing}, err
	}
	if usual.Listed() {
		return usual.Files, err
	}

	for _, path := range composefile.Existing(dir, composefile.DefaultNames) {
		if found, _ := composefile.Extension([]string{path}, section); found.Value != nil { // Open reports an error in the file
			source, err := composefile.Locate([]string{path}, nil, nil)
			return source.Files, err
		}
	}
	return usual.Files, nil
}

// File returns the path of the first compose file of the project.
func (f *Folder) File() string {
	if f.named != nil {
		return f.named[0]
	}
	return Find(f.Dir)
}

// composeFlag returns the value of --compose that selects the project.
func (f *Folder) composeFlag() string {
	if f.named != nil {
		return strings.Join(f.named, ",")
	}
	source, _ := composefile.Locate([]string{f.Dir}, nil, f.Env()) // Open has reported the error
	if source.Listed() {                                           // a single file would hide the others
		return f.Dir
	}
	return Find(f.Dir)
}
