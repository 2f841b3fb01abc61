package projectcopy

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/go-units"
)

// UsualSizeMax is the default limit for all folders of one copy together. A hunt may run a dozen copies at once.
const UsualSizeMax = 512 << 20

// Folder is a directory or a file of the machine that each run copies, because a service can write to it.
type Folder struct {
	Path    string
	Without []string // directories below Path that stay empty, as relative paths
	Size    int64    // in bytes, with the holes of files, which a copy by the engine fills
	Partial bool     // the user cannot read all of it, so it may be larger
}

func (f Folder) String() string {
	text := units.BytesSize(float64(f.Size))
	if f.Partial {
		text += " that the lab can read"
	}
	if len(f.Without) > 0 {
		text += ", without " + strings.Join(f.Without, " and ")
	}
	return fmt.Sprintf("%s (%s)", f.Path, text)
}

// View is a place at which a container sees a folder.
type View struct {
	Target string
	Mounts []string // the targets of all mounts of the container
}

// NewFolder returns a folder without the directories that other mounts hide in each view, and without the results of the lab. `run` is the
// directory of the run, or empty.
func NewFolder(dir string, views []View, run string) Folder {
	unseen := resultsIn(dir, run)
	for _, view := range views {
		for _, name := range view.hidden() {
			shows := func(other View) bool { return !Within(name, other.hidden()...) }
			if !slices.ContainsFunc(views, shows) {
				unseen = append(unseen, name)
			}
		}
	}

	folder := Folder{Path: dir}
	slices.Sort(unseen) // parents first
	for _, name := range unseen {
		if isPlainDir(dir, name) && !Within(name, folder.Without...) {
			folder.Without = append(folder.Without, name)
		}
	}
	return folder
}

// hidden returns the relative paths at which the container has other mounts.
func (v View) hidden() (names []string) {
	prefix := strings.TrimSuffix(path.Clean(v.Target), "/") + "/"
	for _, target := range v.Mounts {
		name, below := strings.CutPrefix(path.Clean(target), prefix)
		if below && name != "" {
			names = append(names, name)
		}
	}
	return names
}

// isPlainDir reports whether a relative path leads to a directory without a link. A mount over a link hides another place.
func isPlainDir(dir, name string) bool {
	for ; name != "."; name = path.Dir(name) {
		info, err := os.Lstat(filepath.Join(dir, name))
		if err != nil || !info.IsDir() {
			return false
		}
	}
	return true
}

// Within reports whether a path is one of the directories, or below one.
func Within(path string, dirs ...string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool {
		return path == dir || strings.HasPrefix(path, strings.TrimSuffix(dir, "/")+"/")
	})
}

// resultsIn returns the directories below dir that hold the runs of the lab. They can be large, and other runs write to them.
func resultsIn(dir, run string) (names []string) {
	for _, pattern := range []string{"runs/latest*", "*/latest-hunt", "*/latest/run.json"} {
		found, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are valid
		for _, name := range found {
			top, _, _ := strings.Cut(name, "/")
			names = append(names, top)
		}
	}

	below, err := filepath.Rel(dir, filepath.Dir(run))
	if run == "" || err != nil || !filepath.IsLocal(below) || below == "." {
		return names
	}
	for parent := filepath.Dir(below); parent != "."; parent = filepath.Dir(parent) {
		links, _ := fs.Glob(os.DirFS(filepath.Join(dir, parent)), "latest*")
		if len(links) > 0 { // the run belongs to a hunt
			below = parent
		}
	}
	return append(names, filepath.ToSlash(below))
}

// Measure sets the sizes of the folders. It returns an error as soon as they exceed the limit together, so it never reads all of a large
// one. A limit of zero stands for UsualSizeMax.
func Measure(folders []Folder, limit int64) error {
	limit = cmp.Or(limit, UsualSizeMax)
	left := limit
	for i := range folders {
		folders[i].measure(left)
		left -= folders[i].Size
		if left < 0 {
			largest := slices.MaxFunc(folders, func(a, b Folder) int { return cmp.Compare(a.Size, b.Size) })
			return TooLarge(largest, limit)
		}
	}
	return nil
}

func (f *Folder) measure(limit int64) {
	root, err := filepath.EvalSymlinks(f.Path)
	if err != nil {
		f.Partial = true
		return
	}

	_ = filepath.WalkDir(root, func(name string, entry fs.DirEntry, err error) error { // the function returns no error
		var info fs.FileInfo
		if err == nil {
			info, err = entry.Info()
		}

		switch {
		case err != nil:
			f.Partial = f.Partial || !errors.Is(err, fs.ErrNotExist)
		case info.IsDir() && slices.Contains(f.Without, strings.TrimPrefix(name, root+"/")):
			return fs.SkipDir
		case info.Mode().IsRegular():
			f.Size += info.Size()
		}
		if f.Size > limit {
			return fs.SkipAll
		}
		return nil
	})
}

// TooLarge returns the refusal of a folder that takes a copy over its limit.
func TooLarge(f Folder, limit int64) error {
	enoughGiB := 2 * (max(f.Size, limit)>>30 + 1)
	return fmt.Errorf("each run would copy %s, because a service can write to it; it has at least %s, and the limit for all copied directories "+
		"is %s. Add :ro to the mount, hide its large parts with volumes, or raise the limit, as with `copy-max: %dGiB` in x-raftlab",
		f.Path, units.BytesSize(float64(f.Size)), units.BytesSize(float64(limit)), enoughGiB)
}

// BoundDir returns the directory of the machine for which a named volume stands, or an empty string.
func BoundDir(volume types.VolumeConfig) string {
	if !strings.Contains(volume.DriverOpts["o"], "bind") {
		return ""
	}
	return volume.DriverOpts["device"]
}

// WithLinked adds to relative paths of dir the files of dir to which the symbolic links below them lead. A container that gets all of
// them can follow these links.
func WithLinked(dir string, paths []string) []string {
	files := os.DirFS(dir)
	paths = slices.Clone(paths)
	follow := func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.Type() != fs.ModeSymlink {
			return nil // the copy reports errors
		}
		link, _ := fs.ReadLink(files, name)
		target := path.Join(path.Dir(name), link)
		_, err = fs.Stat(files, target) // it refuses a path that leaves dir
		if err == nil && !path.IsAbs(link) && target != "." && !Within(target, paths...) {
			paths = append(paths, target)
		}
		return nil
	}

	for i := 0; i < len(paths); i++ { // the list grows
		_ = fs.WalkDir(files, paths[i], follow)
	}
	return paths
}
