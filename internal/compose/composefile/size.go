package composefile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/internal/text/plaintext"
)

// ErrTooLarge is the error for a file that is too large to be a compose file, or a file of variables.
var ErrTooLarge = fmt.Errorf("the file is larger than %d MiB, which is the limit", plaintext.SettingsBytesMax>>20)

// read returns the content of a compose file.
func read(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	text, err := io.ReadAll(io.LimitReader(file, plaintext.SettingsBytesMax+1))
	if len(text) > plaintext.SettingsBytesMax {
		return nil, fmt.Errorf("%s: %w", path, ErrTooLarge)
	}
	return text, err
}

// checkSize takes files of variables. It doesn't open them, because a password manager may serve one through a named pipe.
func checkSize(paths ...string) error {
	for _, path := range paths {
		info, err := os.Stat(path)
		if err == nil && info.Size() > plaintext.SettingsBytesMax {
			return fmt.Errorf("%s: %w", path, ErrTooLarge)
		}
	}
	return nil
}

// CheckSizes returns ErrTooLarge if a file of the project exceeds the limit. It leaves any other error to the program that reads them.
func (s Source) CheckSizes() error {
	variables, err := s.variables()
	if errors.Is(err, ErrTooLarge) {
		return err
	}
	return s.checkSizes(variables)
}

// checkSizes applies the limit to each file that the loader would read. The loader has neither a limit nor a hook that sees all paths. It
// reports any other error.
func (s Source) checkSizes(variables types.Mapping) error {
	r := references{variables: variables, seen: map[string]bool{}}
	for _, file := range s.Files {
		if err := r.check(absolute(file), filepath.Dir(absolute(s.Files[0]))); err != nil {
			return err
		}
	}
	return nil
}

// references follows the paths in compose files.
type references struct {
	variables types.Mapping
	seen      map[string]bool // the compose files so far
}

// check takes a compose file, and the directory of its project, from which its paths start.
func (r references) check(file, dir string) error {
	if r.seen[file] {
		return nil
	}
	r.seen[file] = true

	documents, err := Documents(file)
	if errors.Is(err, ErrTooLarge) {
		return err
	}

	var errs []error
	for _, document := range documents {
		var top struct {
			Include  []any
			Services map[string]map[string]any
		}
		_ = document.Decode(&top) // it keeps what has the right type

		for _, entry := range top.Include {
			errs = append(errs, r.checkIncluded(entry, dir))
		}
		for _, service := range top.Services {
			errs = append(errs, r.checkService(service, dir))
		}
	}
	return cmp.Or(errs...)
}

// checkIncluded takes an entry of `include`, which has a project directory and variables of its own.
func (r references) checkIncluded(entry any, dir string) error {
	files := r.paths(entry, dir)
	if len(files) == 0 {
		return nil
	}

	fields, _ := entry.(map[string]any)
	own := cmp.Or(append(r.paths(fields["project_directory"], dir), filepath.Dir(files[0]))...)
	envFiles := r.paths(fields["env_file"], dir)
	if len(envFiles) == 0 {
		envFiles = []string{filepath.Join(own, ".env")}
	}

	err := checkSize(envFiles...)
	for _, file := range files {
		err = cmp.Or(err, r.check(file, own))
	}
	return err
}

func (r references) checkService(service map[string]any, dir string) error {
	err := checkSize(slices.Concat(r.paths(service["env_file"], dir), r.paths(service["label_file"], dir))...)
	extends, _ := service["extends"].(map[string]any)
	for _, file := range r.paths(extends["file"], dir) {
		err = cmp.Or(err, r.check(file, filepath.Dir(file)))
	}
	return err
}

// paths takes a path, a mapping with the field `path`, or a list of these.
func (r references) paths(value any, dir string) (paths []string) {
	switch value := value.(type) {
	case string:
		path, _ := template.Substitute(value, r.variables.Resolve) // the loader reports a missing variable
		if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
		return []string{path}
	case map[string]any:
		return r.paths(value["path"], dir)
	case []any:
		for _, item := range value {
			paths = append(paths, r.paths(item, dir)...)
		}
	}
	return paths
}
