package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"

	"raftlab/harness"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/scratch"
	"raftlab/internal/composefile"
	"raftlab/internal/containers"
)

// privateCopy makes a compose file from a project that shares nothing with it: no name, no port of the machine, and no file that a
// container can write. The text comes from `docker compose config`, so that the installed compose understands it; the meaning comes from
// the project.
type privateCopy struct {
	project *types.Project
	name    string // of the copy
	dir     string // for the new compose file, and for copies of single files
	run     string // the directory of the run, or empty
	local   bool   // the engine runs on this machine
	joint   string // between the project and the service in the name of an image

	volumes map[string]string // by the directory that each replaces
	files   map[string]string // copies, by their originals
	copies  []containers.Copy
	limits  []string // how the copy differs from the project
}

// object is a mapping of a compose file.
type object = map[string]any

// makePrivate lets c.command run a private copy of the project, and returns the directories that must be copied into its volumes.
func (c *Cluster) makePrivate(ctx context.Context, o Options) (_ resolved, copies []containers.Copy, err error) {
	text, err := c.command.config(ctx)
	if err != nil {
		return resolved{}, nil, err
	}
	project, err := c.command.source.LoadOr(ctx, func() (string, error) { return text, nil })
	if err != nil {
		return resolved{}, nil, fmt.Errorf("compose: %w: %w", harness.ErrOption, err)
	}
	err = c.command.refuseBeside(ctx, project)
	if err != nil {
		return resolved{}, nil, err
	}
	if c.private, err = scratch.Make(); err != nil { // only the user can read it, and the file contains the values of .env
		return resolved{}, nil, err
	}
	p := &privateCopy{project: project, name: c.project, dir: c.private.Path(), local: docker.Local(ctx), joint: "-"}
	if c.command.old != "" {
		p.joint = "_"
	}
	if o.Run != nil {
		p.run, _ = filepath.Abs(o.Run.Dir()) // without it, the copy is only larger
	}
	rewritten, err := p.rewrite(text)
	if err != nil {
		return resolved{}, nil, fmt.Errorf("compose: %w", err)
	}
	file := filepath.Join(p.dir, "project.yaml")
	c.command.source = composefile.Source{Files: []string{file}, Env: project.Environment.Values()}
	c.limits = p.limits
	return resolved{p.project}, p.copies, os.WriteFile(file, rewritten, 0o600)
}

func (p *privateCopy) rewrite(config string) ([]byte, error) {
	var file object
	if err := yaml.Unmarshal([]byte(config), &file); err != nil {
		return nil, err
	}
	maps.DeleteFunc(file, func(name string, _ any) bool { return name == "name" || strings.HasPrefix(name, "x-") })
	if err := p.leaveOutTools(); err != nil {
		return nil, err
	}
	p.volumes, p.files = map[string]string{}, map[string]string{}
	volumes, networks, services := inner(file, "volumes"), inner(file, "networks"), inner(file, "services")
	for name := range networks {
		n := inner(networks, name)
		// A network with another driver, such as macvlan, leads to other machines.
		maps.DeleteFunc(n, func(field string, _ any) bool {
			return slices.Contains([]string{"name", "external", "driver", "driver_opts"}, field) ||
				field == "ipam" && isForeign(p.project.Networks[name])
		})
	}
	for _, name := range slices.Sorted(maps.Keys(volumes)) {
		options := p.project.Volumes[name].DriverOpts
		volumes[name] = object{}
		if options["type"] == "tmpfs" {
			volumes[name] = object{"driver_opts": options}
		} else if strings.Contains(options["o"], "bind") {
			p.copyDir(options["device"], name)
		}
	}
	if err := p.copyMounts(volumes); err != nil {
		return nil, err
	}
	// of other profiles, or left out
	maps.DeleteFunc(services, func(name string, _ any) bool { return !slices.Contains(p.project.ServiceNames(), name) })
	for name := range services {
		p.rewriteService(inner(services, name), p.project.Services[name])
	}
	return yaml.Marshal(file)
}

// inner returns the mapping in a field. It adds an empty one if there is none.
func inner(outer object, field string) object {
	found, ok := outer[field].(object)
	if !ok {
		found = object{}
		outer[field] = found
	}
	return found
}

// literal keeps compose from taking a text for a variable.
func literal(text string) string { return strings.ReplaceAll(text, "$", "$$") }

// isForeign reports whether the addresses of a network belong to others. A bridge with the subnet of a macvlan network would take over the
// route of this machine to its local network.
func isForeign(n types.NetworkConfig) bool {
	return bool(n.External) || n.Driver == "macvlan" || n.Driver == "ipvlan"
}

func (p *privateCopy) rewriteService(s object, config types.ServiceConfig) {
	p.keepImages(s, config)
	p.joinCopies(s, config)
	if composefile.LooksLikeJob(p.project, config) {
		labels := object{containers.OnceLabel: "true"}
		for name, value := range config.Labels {
			labels[name] = literal(value)
		}
		s["labels"] = labels
	}
	for name, settings := range config.Networks {
		if settings != nil && isForeign(p.project.Networks[name]) {
			joined := inner(inner(s, "networks"), name)
			delete(joined, "ipv4_address")
			delete(joined, "ipv6_address")
		}
	}
	// other drivers hide the log
	for _, field := range []string{"container_name", "profiles", "logging", "external_links", "ports", "volumes"} {
		delete(s, field)
	}
	if config.ContainerName != "" && config.NetworkMode == "" { // other services may use it as a host name
		for name, settings := range config.Networks {
			aliases := []string{config.ContainerName}
			if settings != nil {
				aliases = append(aliases, settings.Aliases...)
			}
			inner(inner(s, "networks"), name)["aliases"] = slices.Compact(slices.Sorted(slices.Values(aliases)))
		}
	}
	var ports []string
	for _, port := range config.Ports {
		text := fmt.Sprintf("%d/%s", port.Target, cmp.Or(port.Protocol, "tcp"))
		if p.local {
			text = "127.0.0.1::" + text
		}
		ports = append(ports, text)
	}
	if len(ports) > 0 {
		s["ports"] = slices.Compact(slices.Sorted(slices.Values(ports)))
	}
	var mounts []object
	for _, m := range slices.Concat(config.Volumes, p.nestedMounts(config)) {
		mounts = append(mounts, p.mount(m))
	}
	if len(mounts) > 0 {
		s["volumes"] = mounts
	}
}

// ofMachine reports whether a path is a part of the operating system, which a monitor may mount. The lab never copies it.
func ofMachine(path string) bool {
	return isTransient(path) || slices.Contains([]string{"/", "/etc", "/var"}, path) ||
		within(path, "/dev", "/proc", "/sys", "/var/lib/docker", "/lib/modules", "/tmp/.X11-unix")
}

// isTransient reports whether a path of the machine is for sockets and temporary files. A service that writes there gets an empty volume,
// because even a read-only mount would let it connect to a database of the machine. Removable disks are below /run/media.
func isTransient(path string) bool {
	return slices.Contains([]string{"/tmp", "/var/log", "/dev/shm"}, path) || within(path, "/run", "/var/run") &&
		!within(path, "/run/media")
}

// within reports whether a path is one of the directories, or below one.
func within(path string, dirs ...string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool {
		return path == dir || strings.HasPrefix(path, strings.TrimSuffix(dir, "/")+"/")
	})
}

// inWritable reports whether a service can write to a path through a mount of the path, or of a directory above it.
func (p *privateCopy) inWritable(path string) bool {
	for _, s := range p.project.Services {
		for _, m := range s.Volumes {
			if m.Type == types.VolumeTypeBind && !m.ReadOnly && !ofMachine(m.Source) && within(path, m.Source) {
				return true
			}
		}
	}
	return false
}

// nestedMounts returns a mount for each replaced path below the directories that a service mounts. With .:/app in one service and
// ./uploads:/uploads in another, both must still see the same uploads.
func (p *privateCopy) nestedMounts(config types.ServiceConfig) (nested []types.ServiceVolumeConfig) {
	replaced := slices.AppendSeq(slices.Collect(maps.Keys(p.volumes)), maps.Keys(p.files))
	slices.Sort(replaced)
	var taken []string
	for _, m := range config.Volumes {
		taken = append(taken, path.Clean(m.Target))
	}
	for _, tmpfs := range config.Tmpfs {
		target, _, _ := strings.Cut(tmpfs, ":")
		taken = append(taken, path.Clean(target))
	}
	for _, m := range config.Volumes {
		for _, source := range replaced {
			if m.Type != types.VolumeTypeBind || ofMachine(m.Source) || source == m.Source || !within(source, m.Source) {
				continue
			}
			target := path.Join(m.Target, strings.TrimPrefix(source, m.Source))
			hidden := slices.ContainsFunc(taken, func(other string) bool {
				return within(target, other) && !within(path.Clean(m.Target), other)
			})
			_, err := os.Stat(source)
			if !hidden && (err == nil || !m.ReadOnly) { // the engine cannot create the place in a read-only mount
				nested = append(nested, types.ServiceVolumeConfig{Type: m.Type, Source: source, Target: target, ReadOnly: m.ReadOnly})
			}
		}
	}
	return nested
}

// copyMounts finds a replacement for each directory and file of the machine to which a service can write.
func (p *privateCopy) copyMounts(volumes object) error {
	for _, name := range p.project.ServiceNames() {
		for _, m := range p.project.Services[name].Volumes {
			kept := ofMachine(m.Source) && (m.ReadOnly || !isTransient(m.Source)) // it becomes read-only
			if m.Type != types.VolumeTypeBind || kept || p.volumes[m.Source]+p.files[m.Source] != "" {
				continue
			}
			info, err := os.Stat(m.Source)
			missing := errors.Is(err, fs.ErrNotExist) && p.local // Docker would create it
			switch {
			case m.ReadOnly && !missing && (err != nil || !info.IsDir() || !p.inWritable(m.Source)):
			case m.ReadOnly && isSocket(m.Source):
			case err != nil || info.IsDir():
				volume := fmt.Sprintf("raftlab-copy-%d", len(p.volumes)+1)
				p.volumes[m.Source], volumes[volume] = volume, object{}
				p.copyDir(m.Source, volume)
			case info.Mode().IsRegular():
				if err := p.copyFile(m.Source, info); err != nil {
					return fmt.Errorf("%s: copy %s for the test: %w", name, m.Source, err)
				}
			}
		}
	}
	return nil
}

func (p *privateCopy) copyDir(dir, volume string) {
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) && p.local || ofMachine(dir) {
		return
	}
	p.copies = append(p.copies, containers.Copy{Dir: dir, Volume: p.name + "_" + volume, Without: resultsIn(dir, p.run)})
}

// resultsIn returns the directories below dir that hold the runs of the lab. They can be large, and other runs write to them.
func resultsIn(dir, run string) (names []string) {
	hasRuns := func(name string) bool {
		links, _ := filepath.Glob(filepath.Join(dir, name, "latest*"))
		return len(links) > 0
	}
	if hasRuns("runs") {
		names = append(names, "runs")
	}
	below, err := filepath.Rel(dir, filepath.Dir(run))
	if run == "" || err != nil || !filepath.IsLocal(below) || below == "." {
		return names
	}
	for parent := filepath.Dir(below); parent != "."; parent = filepath.Dir(parent) {
		if hasRuns(parent) { // the run belongs to a hunt
			below = parent
		}
	}
	if !slices.Contains(names, strings.Split(filepath.ToSlash(below), "/")[0]) {
		names = append(names, filepath.ToSlash(below))
	}
	return names
}

func (p *privateCopy) copyFile(path string, info fs.FileInfo) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	copied := filepath.Join(p.dir, fmt.Sprintf("file-%d", len(p.files)+1))
	if err := os.WriteFile(copied, data, 0o600); err != nil {
		return err
	}
	if owner, ok := info.Sys().(*syscall.Stat_t); ok {
		_ = os.Chown(copied, int(owner.Uid), int(owner.Gid)) // only root can, and most files are the user's anyway
	}
	p.files[path] = copied
	return os.Chmod(copied, info.Mode().Perm())
}

// mount returns a volume of a service in the long syntax.
func (p *privateCopy) mount(m types.ServiceVolumeConfig) object {
	long := object{"type": m.Type, "target": literal(m.Target), "read_only": m.ReadOnly}
	if m.Source != "" {
		long["source"] = literal(cmp.Or(p.files[m.Source], m.Source))
	}
	switch {
	case m.Type == types.VolumeTypeBind && p.volumes[m.Source] != "":
		long["type"], long["source"], long["volume"] = types.VolumeTypeVolume, p.volumes[m.Source], object{"nocopy": !ofMachine(m.Source)}
	case m.Type == types.VolumeTypeBind && ofMachine(m.Source):
		long["read_only"] = true
	case m.Volume != nil && m.Volume.Subpath != "":
		long["volume"] = object{"nocopy": m.Volume.NoCopy, "subpath": literal(m.Volume.Subpath)}
	case m.Volume != nil && m.Volume.NoCopy:
		long["volume"] = object{"nocopy": true}
	case m.Tmpfs != nil && m.Tmpfs.Size > 0:
		long["tmpfs"] = object{"size": int64(m.Tmpfs.Size)}
	}
	return long
}
