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

	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/virtual/machine"
)

// mounts returns what hides the files of the image in a container. Of two mounts with one target, the first counts.
func (n *node) mounts(m machine.Machine) (all []machine.Mount) {
	add := func(mount machine.Mount, err error) {
		mount.Target = path.Join("/", mount.Target)
		if mount.Kind == machine.Volume {
			mount.Target = n.withoutLinks(mount.Target)
		}
		if err != nil {
			n.refuse("%v", err)
		} else if _, missing := os.Stat(mount.Source); os.IsNotExist(missing) && mount.Kind == machine.Bound && n.Images != nil {
			n.refuse("%v", missing) // before the images are built, the command `prepare` may still write it
		} else if !slices.ContainsFunc(all, func(other machine.Mount) bool { return other.Target == mount.Target }) {
			all = append(all, mount)
		}
	}

	for _, c := range n.Configs {
		add(object("configs", "/", types.FileReferenceConfig(c), types.FileObjectConfig(n.project.Configs[c.Source])))
	}
	for _, s := range n.Secrets {
		add(object("secrets", "/run/secrets", types.FileReferenceConfig(s), types.FileObjectConfig(n.project.Secrets[s.Source])))
	}
	for _, v := range n.Volumes {
		add(n.volume(m.Name, v))
	}

	for _, text := range n.Tmpfs {
		target, options, _ := strings.Cut(text, ":")
		if options != "" {
			n.ignored = append(n.ignored, "the options of tmpfs")
		}
		add(machine.Mount{Target: target, Kind: machine.Tmpfs}, nil)
	}

	for _, target := range n.image.Volumes {
		add(n.volume(m.Name, types.ServiceVolumeConfig{Type: types.VolumeTypeVolume, Target: target}))
	}

	for _, name := range projectcopy.WithLinked(n.Dir, n.Provided[n.Name]) {
		if target := within(m, name); !n.has(all, target) {
			add(machine.Mount{Target: target, Kind: machine.Provided, Source: filepath.Join(n.Dir, name)}, nil)
		}
	}
	return all
}

// object returns a config or a secret. `dir` has it unless the service names an absolute target.
func object(field, dir string, use types.FileReferenceConfig, o types.FileObjectConfig) (m machine.Mount, err error) {
	m = machine.Mount{Target: cmp.Or(use.Target, use.Source), ReadOnly: true, Kind: machine.Bound, Source: o.File}
	if !path.IsAbs(m.Target) {
		m.Target = path.Join(dir, m.Target)
	}
	switch {
	case bool(o.External) || o.Driver+o.TemplateDriver != "":
		return m, fmt.Errorf("%s: only the Docker daemon has %s; give it a file", field, use.Source)
	case o.File == "": // the loader has put the value of a variable into Content
		m.Kind = machine.Text
		m.Content = []byte(o.Content)
		m.Mode = fs.FileMode(cmp.Or(valueOf(use.Mode), 0o444))
	}
	return m, nil
}

// volume returns an entry of `volumes`. What a service can change of the user's files is a copy.
func (n *node) volume(container string, v types.ServiceVolumeConfig) (machine.Mount, error) {
	m := machine.Mount{Target: v.Target, ReadOnly: v.ReadOnly, Kind: machine.Volume}
	if err := n.checkVolume(v); err != nil {
		return m, err
	}
	m.Name = cmp.Or(origin(v), container+":"+v.Target)

	switch v.Type {
	case types.VolumeTypeTmpfs:
		m.Kind = machine.Tmpfs
	case types.VolumeTypeVolume: // https://docs.docker.com/engine/storage/volumes/#mounting-a-volume-over-existing-data
		if v.Volume == nil || !v.Volume.NoCopy {
			m.Source = n.inImage(v.Target)
		}
	case types.VolumeTypeBind:
		info, err := os.Stat(v.Source)
		switch {
		case errors.Is(err, fs.ErrNotExist): // Docker makes a directory
		case errors.Is(err, fs.ErrPermission) && !kernelFiles(v.Source): // the engine copies it before the run
			m.Source = v.Source
		case err != nil:
			return m, err
		case !info.IsDir() && !info.Mode().IsRegular():
			return m, fmt.Errorf("%s is neither a file nor a directory, and virtual time cannot reach your machine", v.Source)
		case kernelFiles(v.Source):
			return m, fmt.Errorf("%s exposes the host, which virtual time cannot reach", v.Source)
		case v.ReadOnly && !n.anyWrites(v.Source):
			m.Kind = machine.Bound
			m.Source = v.Source
		default:
			m.Source = v.Source
		}
	default:
		return m, fmt.Errorf("virtual time has no volume of the type %s", v.Type)
	}

	if n.changesInside(v) {
		n.limit("%s and the mounts inside it were separate copies", n.shown(m.Name))
	}
	return m, nil
}

func kernelFiles(source string) bool {
	first, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(source, "/var"), "/"), "/")
	return source == "/" || slices.Contains([]string{"proc", "sys", "dev", "run"}, first)
}

func (r *reader) anyWrites(source string) bool {
	return r.anyVolume(func(v types.ServiceVolumeConfig) bool { return v.Source == source && !v.ReadOnly })
}

// changesInside reports whether the project also mounts a part of a volume, and can write through one of the two mounts.
func (r *reader) changesInside(outer types.ServiceVolumeConfig) bool {
	return outer.Source != "" && r.anyVolume(func(v types.ServiceVolumeConfig) bool {
		return strings.HasPrefix(origin(v), origin(outer)+"/") && (!v.ReadOnly || !outer.ReadOnly)
	})
}

func origin(v types.ServiceVolumeConfig) string { return path.Join(v.Source, subpath(v)) }

func (r *reader) anyVolume(match func(types.ServiceVolumeConfig) bool) bool {
	for _, s := range r.project.Services {
		if slices.ContainsFunc(s.Volumes, match) {
			return true
		}
	}
	return false
}

// has reports whether a container with these mounts has a file.
func (n *node) has(mounts []machine.Mount, name string) bool {
	for _, m := range mounts {
		if rest, below := strings.CutPrefix(name+"/", m.Target+"/"); below && m.Source != "" {
			if _, err := os.Lstat(filepath.Join(m.Source, rest)); err == nil {
				return true
			}
		}
	}
	return n.inImage(name) != ""
}

// withoutLinks returns the path by which the kernel names a place in the container, such as /run/db for /var/run/db.
func (n *node) withoutLinks(name string) string {
	hides := func(v types.ServiceVolumeConfig) bool { return strings.HasPrefix(name, path.Clean(v.Target)+"/") }
	if name == "/" || slices.ContainsFunc(n.Volumes, hides) {
		return name
	}
	if found := n.inImage(name); found != "" {
		return strings.TrimPrefix(found, n.Images[n.Name].Root)
	}
	return path.Join(n.withoutLinks(path.Dir(name)), path.Base(name))
}

// inImage returns the real path of a file of the image, or an empty string. A link leads to another file of the image.
func (n *node) inImage(name string) string {
	root := n.Images[n.Name].Root
	done := "/"
	rest := strings.Split(name, "/")

	for links := 0; len(rest) > 0 && root != "" && links < 40; { // the limit of path_resolution(7)
		next := path.Join(done, rest[0])
		info, err := os.Lstat(root + next)
		if err != nil {
			return ""
		}
		rest = rest[1:]
		if info.Mode()&fs.ModeSymlink == 0 {
			done = next
			continue
		}
		to, _ := os.Readlink(root + next) // it is a link
		links++
		rest = append(strings.Split(to, "/"), rest...)
		if path.IsAbs(to) {
			done = "/"
		}
	}
	if len(rest) > 0 {
		return ""
	}
	return root + done
}
