package machines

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

	"raftlab/internal/virtual/machine"
)

// within returns the absolute form of a path on a machine.
func within(m machine.Machine, name string) string {
	if path.IsAbs(name) {
		return path.Clean(name)
	}
	return path.Join(cmp.Or(m.WorkDir, "/"), name)
}

// addFiles gives a machine the files of its image, and over them its volumes, configs and secrets. The arguments must be known.
func (n *node) addFiles(m *machine.Machine) {
	var named []string
	for _, word := range slices.Concat(m.Args, m.Env) {
		word = word[strings.LastIndexByte(word, '=')+1:] // as in --config=FILE
		if word != "" {
			named = append(named, within(*m, word))
		}
	}

	var partial []string
	m.Files, partial = n.image.Files(named)
	partial = slices.DeleteFunc(partial, func(target string) bool { return path.Base(target) == n.program && target != m.WorkDir })
	if len(partial) > 0 {
		n.limit("of what COPY puts at %s, the nodes got only small files that their command or a variable names",
			strings.Join(partial, ", "))
	}

	for _, dir := range n.image.Volumes {
		m.Dirs = append(m.Dirs, path.Join("/", dir))
	}
	volumes := slices.SortedStableFunc(slices.Values(n.Volumes), func(a, b types.ServiceVolumeConfig) int {
		return cmp.Compare(strings.Count(a.Target, "/"), strings.Count(b.Target, "/")) // Docker mounts parents first
	})
	for _, v := range volumes {
		if err := n.mount(m, v); err != nil {
			n.refuse("%v", err)
		}
	}

	for _, c := range n.Configs {
		n.addObject(m, "configs", "/", types.FileReferenceConfig(c), types.FileObjectConfig(n.project.Configs[c.Source]))
	}
	for _, s := range n.Secrets {
		n.addObject(m, "secrets", "/run/secrets", types.FileReferenceConfig(s), types.FileObjectConfig(n.project.Secrets[s.Source]))
	}
}

func (n *node) addObject(m *machine.Machine, field, dir string, use types.FileReferenceConfig, o types.FileObjectConfig) {
	found, err := object(field, dir, use, o)
	if err == nil && found.Source != "" {
		err = copyFiles(m, found.Source, found.Target)
	} else if err == nil {
		m.Files[found.Target] = found.Content
	}
	if err != nil {
		n.refuse("%v", err)
	}
}

// checkVolume refuses what neither kind of machine can mount.
func (n *node) checkVolume(v types.ServiceVolumeConfig) error {
	switch volume := n.project.Volumes[v.Source]; {
	case strings.Index(v.Target, ":/") == 1 || strings.Index(v.Source, ":/") == 1: // isWindowsDrive in format/volume.go of compose-go
		return fmt.Errorf("the volume %s is read as a Windows drive path; give it a name of two letters or more",
			cmp.Or(v.Source, v.Target))
	case v.Type == types.VolumeTypeVolume && (bool(volume.External) || len(volume.DriverOpts) > 0):
		return fmt.Errorf("the volume %s is external or has driver_opts, but virtual time has only new, empty volumes", v.Source)
	}
	return nil
}

// mount adds a volume. Each run begins with empty volumes, so only files and read-only directories of the host are copied.
func (n *node) mount(m *machine.Machine, v types.ServiceVolumeConfig) error {
	target := path.Join("/", v.Target)
	switch err := n.checkVolume(v); {
	case err != nil:
		return err
	case v.Type == types.VolumeTypeVolume:
		m.Dirs = append(m.Dirs, target)
		return nil
	case v.Type != types.VolumeTypeBind:
		return fmt.Errorf("a service in `go` has no volume of the type %s", v.Type)
	}

	for name := range m.Files { // a directory of the host hides what the image has there
		if strings.HasPrefix(name, target+"/") {
			delete(m.Files, name)
		}
	}

	info, err := os.Stat(v.Source)
	if v.ReadOnly || err == nil && !info.IsDir() {
		return copyFiles(m, v.Source, target)
	}

	entries, err := os.ReadDir(v.Source)
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return slices.Contains(placeholders, e.Name()) })
	if len(entries) > 0 || err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("the directory %s has files that a run could change; mount it with :ro, or use a named volume", n.shown(v.Source))
	}
	m.Dirs = append(m.Dirs, target)
	return nil
}

// placeholders keep an empty directory in Git.
var placeholders = []string{".gitkeep", ".keep", ".gitignore"}

// copyFiles copies a file or a directory of the host.
func copyFiles(m *machine.Machine, source, target string) error {
	info, err := os.Stat(source)
	switch {
	case err != nil:
		return err
	case info.Mode().IsRegular():
		m.Files[target], err = os.ReadFile(source)
		return err
	case !info.IsDir():
		return fmt.Errorf("%s is neither a file nor a directory", source)
	}

	m.Dirs = append(m.Dirs, target)
	entries, err := os.ReadDir(source)
	for _, entry := range entries {
		err = cmp.Or(err, copyFiles(m, filepath.Join(source, entry.Name()), path.Join(target, entry.Name())))
	}
	return err
}

// checkSharing refuses a volume that another container can write. Each machine has its own disk, so the node would never see these files.
// It is no obstacle that another service only reads what the node writes.
func (n *node) checkSharing() {
	for _, v := range n.Volumes {
		info, err := os.Stat(v.Source)
		isBound := v.Type == types.VolumeTypeBind && err == nil
		copied := isBound && (!info.IsDir() || v.ReadOnly)
		if v.Source == "" || copied {
			continue // the machine gets a copy
		}

		for _, name := range n.project.ServiceNames() {
			other := n.project.Services[name]
			writes := func(w types.ServiceVolumeConfig) bool {
				return w.Source == v.Source && !w.ReadOnly && subpath(w) == subpath(v)
			}
			reads := func(w types.ServiceVolumeConfig) bool { return w.Source == v.Source }
			if name != n.Name && !v.ReadOnly && n.runs(name) && slices.ContainsFunc(other.Volumes, reads) {
				n.limit("%s did not see what %s wrote to the volume %s", name, n.Name, n.shown(v.Source))
			}
			if (name != n.Name || n.GetScale() > 1) && slices.ContainsFunc(other.Volumes, writes) {
				n.refuse("another container can write its volume %s, but in virtual time each node has its own disk; "+
					"give each node its own volume, and mount it with :ro elsewhere", n.shown(v.Source))
			}
		}
	}
}

func subpath(v types.ServiceVolumeConfig) string {
	if v.Volume == nil {
		return ""
	}
	return v.Volume.Subpath
}
