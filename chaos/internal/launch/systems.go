package launch

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/mutants"
	"raftlab/harness"
	"raftlab/harness/systems/etcd"
	"raftlab/harness/systems/program"
	"raftlab/harness/systems/pyraft"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/folder"
	"raftlab/internal/host/carried"
	"raftlab/internal/host/ownname"
	"raftlab/internal/text/suggest"
)

// adapter describes a system that --system can select: its client, and the program or image of its nodes.
type adapter struct {
	name, about string
	image       string // default of --image
	program     string // file name of the node program
	module, pkg string // Go package of `program`; if pkg is empty, the user must give --binary
	open        func(image, binary string) harness.System
	notPromised string         // default of --not-promised
	folder      *folder.Folder // folder that describes the system; nil for the built-in adapters
}

// raftd is the default system. opener.openAdapter opens it, because it takes more settings than the others.
var raftd = adapter{
	name: "raftd", about: "this project's Raft store",
	image: NodeImage, program: carried.Node, module: ".", pkg: RaftdPackage,
}

// adapters lists the systems for which raftlab has an adapter. Other systems are described by a folder, as in harness/gallery.
var adapters = []adapter{raftd, {
	name: "etcd", about: "etcd 3.7",
	image: etcd.DefaultImage, program: "etcd", module: etcdModule, pkg: ".", notPromised: etcdExceptions,
	open: func(image, binary string) harness.System {
		return etcd.New(etcd.Options{Image: image, Binary: binary})
	},
}, {
	name: "etcd-serializable", about: "etcd with stale reads allowed; a run should FAIL",
	image: etcd.DefaultImage, program: "etcd", module: etcdModule, pkg: ".", notPromised: etcdExceptions,
	open: func(image, binary string) harness.System {
		return etcd.New(etcd.Options{Image: image, Binary: binary, Serializable: true})
	},
}, {
	name: "pyraft", about: "your own store with PyRaft's HTTP API; needs --binary or --image",
	open: func(image, binary string) harness.System { return pyraft.New(image, binary) },
}}

// etcdExceptions has damaged files, because bbolt has checksums only in its meta pages (Meta.Sum64), and etcd serves what it reads there.
const etcdExceptions = "damaged-files"

const etcdModule = "harness/systems/etcd/server"

// GalleryDir returns the path of harness/gallery. It looks for a clone of this project that contains the working directory, or
// else the program raftlab.
func GalleryDir() (string, error) {
	root, err := mutants.ModuleRoot(".")
	if err != nil {
		self, missing := os.Executable()
		if missing != nil {
			return "", err
		}
		if root, err = mutants.ModuleRoot(filepath.Dir(self)); err != nil {
			return "", err
		}
	}
	return filepath.Join(root, "harness", "gallery"), nil
}

// SystemNames returns the names that --system knows.
func SystemNames() []string {
	var names []string
	for _, a := range adapters {
		names = append(names, a.name)
	}
	dir, err := GalleryDir()
	if err != nil {
		return names // without the source code of raftlab, there is no harness/gallery
	}
	found, _ := filepath.Glob(filepath.Join(dir, "*", folder.ComposeFile)) // Glob fails only if the pattern is invalid
	for _, path := range found {
		names = append(names, filepath.Base(filepath.Dir(path)))
	}
	return names
}

// SystemRows returns the rows of `raftlab list systems`: one for each system, and one for each variant, such as nats:sync.
func SystemRows() (rows [][]string) {
	for _, a := range adapters {
		rows = append(rows, []string{a.name, a.about})
	}
	for _, name := range SystemNames()[len(adapters):] {
		f, err := openFolder(name)
		if err != nil {
			rows = append(rows, []string{name, humanize.OneLine(err)})
			continue
		}
		rows = append(rows, []string{name, f.About})
		for _, variant := range slices.Sorted(maps.Keys(f.Variants)) {
			rows = append(rows, []string{name + ":" + variant, f.Variants[variant].About})
		}
	}
	return rows
}

// openFolder opens the folder of a system: a path such as ./mydb, or a name in harness/gallery. The name of a
// variant can follow, as in nats:sync. A variant has the same nodes with other settings.
func openFolder(name string) (*folder.Folder, error) {
	dir, variant, _ := strings.Cut(name, ":")
	if !IsPath(dir) {
		gallery, err := GalleryDir()
		if err != nil {
			return nil, fs.ErrNotExist
		}
		dir = filepath.Join(gallery, dir)
	}
	return openVariant(dir, variant)
}

// OpenFolder reads the section x-raftlab of the project in dir.
func OpenFolder(dir string) (*folder.Folder, error) { return openVariant(dir, "") }

func openVariant(dir, variant string) (*folder.Folder, error) {
	flags := []string{knownField}
	NewFlags().Set.VisitAll(func(f *pflag.Flag) { flags = append(flags, f.Name) })
	return folder.Open(dir, variant, flags)
}

// IsPath reports whether a name of --system is the path of a folder, such as . or ./mydb.
func IsPath(name string) bool {
	return strings.ContainsRune(name, filepath.Separator) || name == "." || name == ".."
}

// AsPath returns a name of a file or folder in the form that IsPath accepts.
func AsPath(name string) string {
	if IsPath(name) {
		return name
	}
	return "." + string(filepath.Separator) + name
}

// isLocal reports whether a name of --system, without its variant, is a folder or begins with a compose file in the working directory.
func isLocal(name string) bool {
	path, _, _ := strings.Cut(name, ":")
	info, err := os.Stat(path)
	if err == nil && info.IsDir() {
		return true
	}
	first, _, _ := strings.Cut(path, "+")
	return slices.Contains([]string{".yml", ".yaml"}, filepath.Ext(first))
}

// findAdapter reads the description of a system, and executes nothing.
func findAdapter(name string) (adapter, error) {
	name = humanize.System(name) // saved runs and hunts have commands
	if i := slices.IndexFunc(adapters, func(a adapter) bool { return a.name == name }); i >= 0 {
		return adapters[i], nil
	}

	f, err := openFolder(name)
	var none composefile.NoFileError
	switch {
	case errors.As(err, &none) && IsPath(name) && len(none.Others) > 0:
		return adapter{}, usage("%w; instead of the directory, pass each of the project's compose files with -f FILE", err)
	case errors.As(err, &none) && IsPath(name):
		return adapter{}, usage("%w; pass your project's directory, or its compose file with -f FILE; "+
			"%s init searches subdirectories and shows an example", err, ownname.Command())
	case errors.Is(err, fs.ErrNotExist) && IsPath(name):
		return adapter{}, usage("--system %s: %w; --system needs a compose file, or a directory with one", name, err)
	case errors.Is(err, fs.ErrNotExist) && isLocal(name):
		return findAdapter(AsPath(name))
	case errors.Is(err, fs.ErrNotExist):
		return adapter{}, usage("unknown --system %q; %s", name, suggest.Hint(name, SystemNames(),
			"use "+strings.Join(SystemNames(), ", ")+", or a directory with a compose file, such as --system ."))
	case err != nil && !errors.Is(err, folder.ErrNoSection):
		return adapter{}, usage("--system %s: %w", name, err)
	}

	title := name
	if dir, variant, _ := strings.Cut(name, ":"); IsPath(dir) {
		if whole, err := filepath.Abs(f.Dir); err == nil {
			title = strings.TrimSuffix(filepath.Base(whole)+":"+variant, ":")
		}
	}

	open := func(_, _ string) harness.System {
		if f.Application() {
			return applicationOf(title, f)
		}
		return program.Server{Title: title}
	}
	return adapter{name: name, folder: f, open: open}, nil
}

// typedSystem resolves an ambiguous value of --system: if the working directory has a compose project in ./raftd, the name raftd means that
// project, and not the built-in store.
func typedSystem(name string) string {
	if name != raftd.name {
		return name
	}
	if _, err := openFolder(AsPath(name)); err != nil {
		return name
	}
	return AsPath(name)
}

func (a adapter) isApplication() bool { return a.folder != nil && a.folder.Application() }
