//go:build linux && amd64

package procfs

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
)

type mount struct{ source, target, kind, options string }

// escape follows mangle in fs/proc_namespace.c.
var escape = strings.NewReplacer(" ", `\040`, "\t", `\011`, "\n", `\012`, `\`, `\134`)

// mounts returns the mounts of the service, each after the one that contains it. As in Docker, a volume is a part of the machine's disk.
func (v View) mounts() []mount {
	all := []mount{
		{"overlay", "/", "overlay", "rw"},
		{"proc", "/proc", "proc", "ro"},
		{"tmpfs", "/dev", "tmpfs", "rw"},
		{"tmpfs", "/dev/shm", "tmpfs", "rw"},
	}
	for _, m := range v.Mounts {
		added := mount{"/dev/vda", escape.Replace(path.Join("/", m.Target)), "ext4", "rw"}
		if m.Source == "" {
			added.source, added.kind = "tmpfs", "tmpfs"
		}
		if m.ReadOnly {
			added.options = "ro"
		}
		all = append(all, added)
	}

	slices.SortStableFunc(all, func(a, b mount) int { return cmp.Compare(len(a.target), len(b.target)) })
	return all
}

// mountTable is proc_pid_mounts(5).
func (v View) mountTable() string {
	var text strings.Builder
	for _, m := range v.mounts() {
		fmt.Fprintln(&text, m.source, m.target, m.kind, m.options, 0, 0)
	}
	return text.String()
}

// mountInfo is proc_pid_mountinfo(5).
func (v View) mountInfo() string {
	all := v.mounts()

	var text strings.Builder
	for i, m := range all {
		parent := 0
		for j, outer := range all[:i] {
			if strings.HasPrefix(m.target+"/", outer.target+"/") {
				parent = j
			}
		}
		fmt.Fprintf(&text, "%d %d 0:%d / %s %s - %s %s %s\n", i+1, parent+1, i+1, m.target, m.options, m.kind, m.source, m.options)
	}
	return text.String()
}
