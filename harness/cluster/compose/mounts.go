package compose

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/internal/backend/containers"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/sorted"
)

// This file replaces the mounts through which a copy could change the files of the user.

// ofMachine reports whether a path is a part of the operating system, which a monitor may mount. The lab never copies it.
func ofMachine(path string) bool {
	return isTransient(path) || slices.Contains([]string{"/", "/etc", "/var"}, path) ||
		projectcopy.Within(path, "/dev", "/proc", "/sys", "/var/lib/docker", "/lib/modules", "/tmp/.X11-unix")
}

// isTransient reports whether a path of the machine is for sockets and temporary files. A service that writes there gets an empty volume,
// because even a read-only mount would let it connect to a database of the machine. Removable disks are below /run/media.
func isTransient(path string) bool {
	return slices.Contains([]string{"/tmp", "/var/log", "/dev/shm"}, path) ||
		projectcopy.Within(path, "/run", "/var/run") && !projectcopy.Within(path, "/run/media")
}

// holdsSocket reports whether a directory has a socket or a named pipe, through which even a read-only mount reaches a program.
func holdsSocket(dir string) bool {
	entries, _ := os.ReadDir(dir) // a file has none
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Type()&(fs.ModeSocket|fs.ModeNamedPipe) != 0 })
}

// keptVolumes returns the external volumes that a cluster only reads, such as those with certificates.
func (p *privateCopy) keptVolumes() (names []string) {
	for _, name := range p.project.VolumeNames() {
		isWritten := false
		for _, s := range p.project.Services {
			writes := func(m types.ServiceVolumeConfig) bool { return m.Source == name && !m.ReadOnly }
			isWritten = isWritten || slices.ContainsFunc(s.Volumes, writes)
		}
		if p.isCluster() && bool(p.project.Volumes[name].External) && !isWritten {
			names = append(names, name)
		}
	}
	return names
}

// inWritable reports whether a service can write to a path through a mount of the path, or of a directory above it.
func (p *privateCopy) inWritable(path string) bool {
	for _, s := range p.project.Services {
		for _, m := range s.Volumes {
			isWritable := m.Type == types.VolumeTypeBind && !m.ReadOnly && !ofMachine(m.Source)
			if isWritable && projectcopy.Within(path, m.Source) && !isHidden(s, m, path) {
				return true
			}
		}
	}
	return false
}

// targetOf returns where a mount shows a path below its source.
func targetOf(m types.ServiceVolumeConfig, source string) string {
	return path.Join(m.Target, strings.TrimPrefix(source, m.Source))
}

// isHidden reports whether another mount of the service covers the place at which a mount would show a path below its source.
func isHidden(config types.ServiceConfig, m types.ServiceVolumeConfig, source string) bool {
	taken := tmpfsTargets(config)
	for _, other := range config.Volumes {
		taken = append(taken, path.Clean(other.Target))
	}
	return slices.ContainsFunc(taken, func(other string) bool {
		return projectcopy.Within(targetOf(m, source), other) && !projectcopy.Within(path.Clean(m.Target), other)
	})
}

// nestedMounts returns a mount for each replaced path below the directories that a service mounts. With .:/app in one service and
// ./uploads:/uploads in another, both must still see the same uploads.
func (p *privateCopy) nestedMounts(config types.ServiceConfig) (nested []types.ServiceVolumeConfig) {
	replaced := slices.AppendSeq(slices.Collect(maps.Keys(p.volumes)), maps.Keys(p.files))
	slices.Sort(replaced)

	for _, m := range config.Volumes {
		for _, source := range replaced {
			if m.Type != types.VolumeTypeBind || ofMachine(m.Source) || source == m.Source || !projectcopy.Within(source, m.Source) {
				continue
			}

			_, err := os.Stat(source)
			if !isHidden(config, m, source) && (err == nil || !m.ReadOnly) { // the engine cannot create the place in a read-only mount
				nested = append(nested, types.ServiceVolumeConfig{Type: m.Type, Source: source, Target: targetOf(m, source),
					ReadOnly: m.ReadOnly, Bind: m.Bind})
			}
		}
	}
	return nested
}

// replaceMounts finds a replacement for each directory and file of the machine to which a service can write.
func (p *privateCopy) replaceMounts() {
	p.volumes = map[string]string{}
	p.files = map[string]string{}
	for _, name := range p.project.ServiceNames() {
		for _, m := range p.project.Services[name].Volumes {
			if m.Type != types.VolumeTypeBind || p.volumes[m.Source]+p.files[m.Source] != "" {
				continue
			}
			onlyReads := m.ReadOnly && !holdsSocket(m.Source)
			if ofMachine(m.Source) && (onlyReads || !isTransient(m.Source)) { // it becomes read-only
				continue
			}

			info, err := os.Stat(m.Source)
			missing := errors.Is(err, fs.ErrNotExist) && p.local // Docker would create it
			isDir := err == nil && info.IsDir()
			switch {
			case onlyReads && !missing && !(isDir && p.inWritable(m.Source)):
			case m.ReadOnly && projectcopy.IsSocket(m.Source):
			case err == nil && info.Mode().IsRegular(), err != nil && !missing && p.isFile != nil && p.isFile(m.Source):
				p.files[m.Source] = fmt.Sprintf("file-%d", len(p.files)+1)
			case err != nil || info.IsDir():
				p.volumes[m.Source] = fmt.Sprintf("raftlab-copy-%d", len(p.volumes)+1)
			}
		}
	}
}

// mountsOf returns the mounts of a service, with those that the copy adds below them.
func (p *privateCopy) mountsOf(config types.ServiceConfig) []types.ServiceVolumeConfig {
	return slices.Concat(config.Volumes, p.nestedMounts(config))
}

// planFolders measures what the replacements begin with, and refuses too much of it.
func (p *privateCopy) planFolders() error {
	var filled []string // the volume of each of the first folders
	addDir := func(dir, source, volume string) {
		_, err := os.Stat(dir)
		missing := errors.Is(err, fs.ErrNotExist) && p.local
		views := p.viewsOf(source)
		if !missing && !ofMachine(dir) && len(views) > 0 {
			filled = append(filled, volume)
			p.Folders = append(p.Folders, projectcopy.NewFolder(dir, views, p.run))
		}
	}
	for dir, volume := range sorted.All(p.volumes) {
		addDir(dir, dir, volume)
	}
	for _, name := range p.project.VolumeNames() {
		if dir := projectcopy.BoundDir(p.project.Volumes[name]); dir != "" {
			addDir(dir, name, name)
		}
	}
	for _, file := range slices.Sorted(maps.Keys(p.files)) {
		p.Folders = append(p.Folders, projectcopy.Folder{Path: file})
	}

	err := projectcopy.Measure(p.Folders, p.sizeMax)
	if err != nil {
		return err
	}

	for i, volume := range filled {
		folder := p.Folders[i]
		wanted := containers.Copy{Dir: folder.Path, Volume: p.name + "_" + volume, Without: folder.Without}
		if folder.Partial || !p.local { // only the engine can tell the size
			wanted.SizeMax = p.sizeMax
		}
		p.copies = append(p.copies, wanted)
	}
	return nil
}

// viewsOf returns the places at which the services mount a directory of the machine, or a named volume.
func (p *privateCopy) viewsOf(source string) (views []projectcopy.View) {
	tmpfsHides := true
	for _, s := range p.project.Services {
		tmpfsHides = tmpfsHides && len(s.VolumesFrom) == 0 // it passes on all mounts but those of tmpfs
	}

	for _, s := range p.project.Services {
		mounts := p.mountsOf(s)
		var targets []string
		for _, m := range mounts {
			if m.Type != types.VolumeTypeTmpfs || tmpfsHides {
				targets = append(targets, m.Target)
			}
		}
		if tmpfsHides {
			targets = append(targets, tmpfsTargets(s)...)
		}

		for _, m := range mounts {
			switch {
			case m.Source != source:
			case m.Volume != nil && m.Volume.Subpath != "": // its targets say nothing about the top of the volume
				views = append(views, projectcopy.View{Target: m.Target})
			default:
				views = append(views, projectcopy.View{Target: m.Target, Mounts: targets})
			}
		}
	}
	return views
}

func tmpfsTargets(config types.ServiceConfig) (targets []string) {
	for _, tmpfs := range config.Tmpfs {
		target, _, _ := strings.Cut(tmpfs, ":")
		targets = append(targets, path.Clean(target))
	}
	return targets
}

// mount returns an element of the field `volumes` of a service.
func (p *privateCopy) mount(m types.ServiceVolumeConfig) any {
	if m.Type == types.VolumeTypeBind && p.volumes[m.Source] == "" {
		return bind(m, cmp.Or(p.copiedTo[m.Source], m.Source)) // it is read-only, or the copy of a file
	}

	long := object{"type": m.Type, "target": literal(m.Target), "read_only": m.ReadOnly}
	if m.Source != "" {
		long["source"] = literal(m.Source)
	}
	options := object{} // docker-compose 1 refuses the newer ones, so only those of the project are written
	switch {
	case m.Type == types.VolumeTypeBind:
		long["type"] = types.VolumeTypeVolume
		long["source"] = p.volumes[m.Source]
		options["nocopy"] = !ofMachine(m.Source)
	case m.Volume != nil:
		options["nocopy"] = m.Volume.NoCopy
		options["subpath"] = literal(m.Volume.Subpath)
	case m.Image != nil:
		options["subpath"] = literal(m.Image.SubPath)
	case m.Tmpfs != nil:
		options["size"] = int64(m.Tmpfs.Size)
		options["mode"] = int64(m.Tmpfs.Mode)
	}

	maps.DeleteFunc(options, func(_ string, value any) bool { return value == false || value == "" || value == int64(0) })
	if len(options) > 0 {
		long[long["type"].(string)] = options
	}
	return long
}

// bind returns a bind mount with another source.
func bind(m types.ServiceVolumeConfig, source string) any {
	readOnly := m.ReadOnly || ofMachine(m.Source)
	if m.Bind == nil || m.Bind.SELinux == "" {
		return object{"type": m.Type, "source": literal(source), "target": literal(m.Target), "read_only": readOnly}
	}

	// docker-compose 1 knows a label of SELinux only in the short syntax. The private label Z would take the files away from the containers
	// of the user: https://docs.docker.com/engine/storage/bind-mounts/#configure-the-selinux-label
	options := types.SELinuxShared
	if readOnly {
		options += ",ro"
	}
	return literal(source + ":" + m.Target + ":" + options)
}
