package harness

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"raftlab/internal/host/outdir"
	"raftlab/linearizability"
)

// RunDir is the directory of one run: <root>/<time>-<scenario>-<seed>/. The directory contains everything that is
// needed to check the run again.
type RunDir struct {
	root string
	name string
}

// CreateRunDir creates the directory of a run. If a directory with this name exists, CreateRunDir adds a number to the
// name. If CreateRunDir has to create the root, it writes a .gitignore into it.
func CreateRunDir(root, scenario string, seed int64, at time.Time) (*RunDir, error) {
	if scenario == "" || strings.ContainsAny(scenario, `/\`) || strings.HasPrefix(scenario, ".") {
		return nil, fmt.Errorf("harness: run directory: scenario %q cannot be part of a directory's name", scenario)
	}
	if err := outdir.Make(root); err != nil {
		return nil, fmt.Errorf("harness: create the run directory: %w", err)
	}
	base := fmt.Sprintf("%s-%s-%d", at.Format("20060102-150405"), scenario, seed)
	for i := 1; ; i++ {
		name := base
		if i > 1 {
			name = fmt.Sprintf("%s.%d", base, i)
		}
		err := os.Mkdir(filepath.Join(root, name), 0o755)
		if err == nil {
			return &RunDir{root: root, name: name}, nil
		}
		if !errors.Is(err, os.ErrExist) {
			return nil, fmt.Errorf("harness: create the run directory: %w", err)
		}
	}
}

// CopyRunDir creates the directory of a run from files that come from another machine.
func CopyRunDir(root, name string, files fs.FS) (*RunDir, error) {
	if name != filepath.Base(name) || strings.HasPrefix(name, ".") {
		return nil, fmt.Errorf("harness: run directory: %q is not the name of a run", name)
	}
	r := &RunDir{root: root, name: name}
	err := outdir.Make(root)
	if err == nil {
		err = os.CopyFS(r.Dir(), files)
	}
	if err != nil {
		return nil, fmt.Errorf("harness: copy the run directory: %w", err)
	}
	return r, nil
}

func (r *RunDir) ID() string { return RunID(r.Dir()) }

// forbidden matches the characters that Docker does not allow in the names of volumes, such as a colon. RunID replaces
// them.
var forbidden = regexp.MustCompile(`[^a-zA-Z0-9_.-]`)

// RunID returns the label for the containers and networks of the run in this directory. The label consists of the
// directory's name and a digest of the host name and the path. The digest distinguishes runs that have the same name and
// use the same container engine.
func RunID(dir string) string {
	host, _ := os.Hostname()
	if absolute, err := filepath.Abs(dir); err == nil {
		dir = absolute
	}
	name := forbidden.ReplaceAllString(filepath.Base(dir), "-")
	return fmt.Sprintf("%s-%.3x", name, sha256.Sum256([]byte(host+"\x00"+dir)))
}

func (r *RunDir) Dir() string { return filepath.Join(r.root, r.name) }

func (r *RunDir) Path(names ...string) string {
	return filepath.Join(append([]string{r.Dir()}, names...)...)
}

// Node returns the directory for the files of one node, and creates it if necessary.
func (r *RunDir) Node(node string) (string, error) {
	dir := r.Path(NodesDir, node)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", fmt.Errorf("harness: run directory: %w", err)
	}
	return dir, nil
}

// WriteJSON writes a value as an indented JSON file, atomically.
func (r *RunDir) WriteJSON(name string, value any) error {
	b, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return fmt.Errorf("harness: write %s: %w", name, err)
	}
	return r.WriteFile(name, append(b, '\n'))
}

// WriteFile writes a file atomically.
func (r *RunDir) WriteFile(name string, data []byte) error {
	if err := ReplaceFile(r.Dir(), name, data); err != nil {
		return fmt.Errorf("harness: write %s: %w", name, err)
	}
	return nil
}

// Link lets the symbolic link <root>/latest point to this run. If the run failed, Link does the same with <root>/latest-fail.
func (r *RunDir) Link(failed bool) error {
	links := []string{"latest"}
	if failed {
		links = append(links, "latest-fail")
	}
	for _, link := range links {
		path := filepath.Join(r.root, link)
		temporary := filepath.Join(r.root, "."+link+"-"+r.name)
		if err := os.Symlink(r.name, temporary); err != nil {
			return fmt.Errorf("harness: link %s: %w", link, err)
		}
		if err := os.Rename(temporary, path); err != nil {
			os.Remove(temporary)
			return fmt.Errorf("harness: link %s: %w", link, err)
		}
	}
	return nil
}

// HistoryFile is the name of the history in a run directory.
const HistoryFile = "history.jsonl"

// ErrNotFile means that a file in a run directory is not a regular file.
var ErrNotFile = errors.New("not a regular file")

// OpenFile opens a regular file of a run directory. All code that reads a run directory uses OpenFile, because the
// directory may come from another machine. A named pipe would block its reader forever, and a symbolic link could reveal
// any file of this machine. Every error of OpenFile is a fs.PathError.
func OpenFile(dir, name string) (*os.File, error) {
	root, err := openRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	path := filepath.Join(dir, name)
	info, err := root.Stat(name) // check the type first, because opening a named pipe may block
	if err == nil {
		err = regular(path, info)
	}
	var escapes *fs.PathError
	if errors.As(err, &escapes) && escapes.Err.Error() == "path escapes from parent" { // package os does not export this error
		err = notFile(path, "a symbolic link to a file outside the run directory")
	}
	if err != nil {
		return nil, err
	}
	return root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0) // does not block, even if a named pipe has replaced the file
}

// ReadFile opens a file with OpenFile and reads all of it.
func ReadFile(dir, name string) ([]byte, error) {
	file, err := OpenFile(dir, name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(file)
}

func ReadHistory(dir string) (linearizability.History, error) {
	file, err := OpenFile(dir, HistoryFile)
	if err != nil {
		return linearizability.History{}, fmt.Errorf("harness: open history: %w", err)
	}
	defer file.Close()
	h, err := linearizability.Read(file)
	if err != nil {
		return linearizability.History{}, fmt.Errorf("%s: %w", file.Name(), err)
	}
	return h, nil
}

// ReplaceFile writes a file of a run directory atomically: a reader sees either the old or the new file. If the name is a
// symbolic link, ReplaceFile replaces the link itself.
func ReplaceFile(dir, name string, data []byte) error {
	root, err := openRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	fresh := name + ".new"
	if err := root.Remove(fresh); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	file, err := root.OpenFile(fresh, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	_, err = file.Write(data)
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	return root.Rename(fresh, name)
}

// openRoot calls os.OpenRoot only if dir is a directory, because os.OpenRoot blocks on a named pipe.
func openRoot(dir string) (*os.Root, error) {
	dir = filepath.Clean(dir) // an empty path becomes "."
	if info, err := os.Stat(dir); err != nil {
		return nil, err
	} else if !info.IsDir() {
		return nil, &fs.PathError{Op: "open", Path: dir, Err: syscall.ENOTDIR}
	}
	return os.OpenRoot(dir)
}

func regular(path string, info fs.FileInfo) error {
	if info.Mode().IsRegular() {
		return nil
	}
	what := "a special file"
	for mode, is := range map[fs.FileMode]string{fs.ModeNamedPipe: "a named pipe", fs.ModeDir: "a directory", fs.ModeSocket: "a socket", fs.ModeDevice: "a device"} {
		if info.Mode()&mode != 0 {
			what = is
		}
	}
	return notFile(path, what)
}

func notFile(path, what string) error {
	return &fs.PathError{Op: "open", Path: path, Err: fmt.Errorf("%w, but %s; remove it, or copy the original file from the machine that executed the run", ErrNotFile, what)}
}

const NodesDir = "nodes"
