package launch

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
)

// A hunt executes many runs, each in its own process. They share programs and images through a directory, so each is built once.

// BuiltVariable is the environment variable that names a directory in which the runs of one hunt share what the first of them has built.
const BuiltVariable = "RAFTLAB_BUILT"

// builds has a lock for each path of buildOnce, because the runs of a table share one process.
var builds sync.Map

// buildOnce returns the path of the file `name`, which `build` must write unless it exists. The file is in the
// directory `own`, unless the run belongs to a hunt.
func buildOnce(own, name string, build func(path string) error) (string, error) {
	path := filepath.Join(cmp.Or(os.Getenv(BuiltVariable), own), name)
	lock, _ := builds.LoadOrStore(path, new(sync.Mutex))
	lock.(*sync.Mutex).Lock()
	defer lock.(*sync.Mutex).Unlock()

	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return path, err
	}

	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", err
	}

	dir, err := os.MkdirTemp(filepath.Dir(path), "building-") // another run of the hunt may build the same file now
	if err != nil {
		return "", err
	}
	fresh := filepath.Join(dir, filepath.Base(name))
	if err := build(fresh); err != nil {
		return "", err
	}
	return path, os.Rename(fresh, path)
}

// preparedMark is the file in BuiltVariable that says that a run has executed the command `prepare`, and has built the images of the
// project.
const preparedMark = "prepared"

// prepared reports whether an earlier run of this hunt has already executed the `prepare` command and built the images.
func prepared() bool {
	dir := os.Getenv(BuiltVariable)
	_, err := os.Stat(filepath.Join(dir, preparedMark))
	return dir != "" && err == nil
}

// MarkPrepared lets the later runs of a hunt skip the command `prepare` and the build of images. These would replace programs that other
// runs are using.
func MarkPrepared(dir string) error {
	return os.WriteFile(filepath.Join(dir, preparedMark), nil, 0o644)
}
