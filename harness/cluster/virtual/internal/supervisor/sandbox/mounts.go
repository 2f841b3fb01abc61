//go:build linux && amd64

package sandbox

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
)

// Cores is the number of cores that programs see.
const Cores = 2

// tree is a mount that waits for its place.
type tree struct {
	fd     int
	target string
	isFile bool
}

// mountAll gives the process and the spawner the root of the service. All sources are opened first. All targets are then looked up in the
// new root, so that no link in an image leads out of it.
func (p *process) mountAll(spec protocol.Spec) {
	const plain = unix.MOUNT_ATTR_NOSUID | unix.MOUNT_ATTR_NODEV
	root := p.mountRoot(spec)

	// /proc is read-only, because its files in sys change the real machine if the user of the lab is root.
	trees := []tree{p.fresh("proc", "/proc", plain|unix.MOUNT_ATTR_RDONLY), p.fresh("tmpfs", "/sys", plain), p.fresh("tmpfs", "/dev", plain)}
	for _, name := range []string{"/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom"} {
		trees = append(trees, p.bind(name, name, unix.MOUNT_ATTR_RDONLY)) // which protects the node, and not the device
	}

	for _, m := range spec.Mounts {
		attributes := uint64(plain)
		if m.ReadOnly {
			attributes |= unix.MOUNT_ATTR_RDONLY
		}
		if m.Source == "" {
			trees = append(trees, p.fresh("tmpfs", m.Target, attributes))
		} else {
			trees = append(trees, p.bind(m.Source, m.Target, attributes))
		}
	}

	p.must("enter the image", unix.SYS_FCHDIR, root)
	p.must("make the image the root", unix.SYS_PIVOT_ROOT, ".", ".") // see the notes of pivot_root(2)
	p.must("leave the real root", unix.SYS_UMOUNT2, ".", unix.MNT_DETACH)

	slices.SortStableFunc(trees, func(a, b tree) int { return cmp.Compare(len(a.target), len(b.target)) })
	for _, t := range trees {
		p.attach(t)
	}
	p.furnish()
}

func (p *process) mountRoot(spec protocol.Spec) (fd int) {
	if spec.Layer == "" {
		root := p.bind(spec.Image, "/", unix.MOUNT_ATTR_RDONLY|unix.MOUNT_ATTR_NOSUID|unix.MOUNT_ATTR_NODEV)
		p.must("mount "+spec.Image, unix.SYS_MOVE_MOUNT, root.fd, "", unix.AT_FDCWD, "/", unix.MOVE_MOUNT_F_EMPTY_PATH)
		return root.fd
	}

	upper := filepath.Join(spec.Layer, "upper")
	work := filepath.Join(spec.Layer, "work")
	root := filepath.Join(spec.Layer, "root")

	// A volatile mount never waits for the real disk. It leaves a mark that forbids the next mount (overlayfs.rst, "Volatile mount").
	// The kernel creates the folders above this mark without any permission, which only root may ignore.
	for _, dir := range []string{"work", "work/incompat", "work/incompat/volatile"} {
		_ = os.Chmod(filepath.Join(work, dir), 0o700) // RemoveAll reports the consequence
	}
	err := errors.Join(os.RemoveAll(work), os.MkdirAll(upper, 0o755), os.Mkdir(work, 0o700), os.MkdirAll(root, 0o755))
	tracee.Check("prepare the layer of the service", err)

	// Descriptors stand for the paths, in which commas and colons would have a meaning.
	open := func(dir string) int { return p.must("open "+dir, unix.SYS_OPEN, dir, unix.O_PATH|unix.O_DIRECTORY) }
	const format = "userxattr,volatile,lowerdir=/proc/self/fd/%d,upperdir=/proc/self/fd/%d,workdir=/proc/self/fd/%d"
	options := fmt.Sprintf(format, open(spec.Image), open(upper), open(work))
	_, err = p.call(unix.SYS_MOUNT, "overlay", root, "overlay", unix.MS_NOSUID|unix.MS_NODEV, options)
	if err != nil {
		tracee.Fail("mount an overlay in %s (%w): set TMPDIR to a folder on ext4, xfs, btrfs or tmpfs, or use containers", spec.Layer, err)
	}
	return open(root)
}

func (p *process) bind(source, target string, attributes uint64) tree {
	info, err := os.Stat(source)
	tracee.Check("mount at "+target, err)
	fd := p.must("mount "+source, unix.SYS_OPEN_TREE, unix.AT_FDCWD, source, unix.OPEN_TREE_CLONE|unix.AT_RECURSIVE)
	change := tracee.Bytes(unix.MountAttr{Attr_set: attributes})
	p.must("restrict "+source, unix.SYS_MOUNT_SETATTR, fd, "", unix.AT_EMPTY_PATH|unix.AT_RECURSIVE, change, len(change))
	return tree{fd: fd, target: path.Join("/", target), isFile: !info.IsDir()}
}

func (p *process) fresh(kind, target string, attributes uint64) tree {
	context := p.must("mount "+kind, unix.SYS_FSOPEN, kind)
	p.must("mount "+kind, unix.SYS_FSCONFIG, context, unix.FSCONFIG_CMD_CREATE)
	fd, err := p.call(unix.SYS_FSMOUNT, context, 0, attributes)
	if err != nil {
		tracee.Fail("this machine forbids a mount of %s in a user namespace (%w): %s", kind, err, Advice)
	}
	return tree{fd: fd, target: path.Join("/", target)}
}

func (p *process) attach(t tree) {
	flags := unix.MOVE_MOUNT_F_EMPTY_PATH
	if t.isFile { // it covers a symbolic link, which may lead nowhere
		p.makeDirs(path.Dir(t.target))
		_, _ = p.call(unix.SYS_MKNOD, t.target, unix.S_IFREG|0o644) // the mount fails if the file is missing
	} else {
		p.makeDirs(t.target)
		flags |= unix.MOVE_MOUNT_T_SYMLINKS
	}
	p.must("mount at "+t.target, unix.SYS_MOVE_MOUNT, t.fd, "", unix.AT_FDCWD, t.target, flags)
}

// makeDirs leaves it to the user of the directory to report that it is missing.
func (p *process) makeDirs(dir string) {
	_, err := p.call(unix.SYS_MKDIR, dir, 0o755)
	if err == unix.ENOENT && dir != "/" {
		p.makeDirs(path.Dir(dir))
		_, _ = p.call(unix.SYS_MKDIR, dir, 0o755)
	}
}

// furnish fills /dev and /sys, which are empty unless the user has mounted something else there.
func (p *process) furnish() {
	root, err := os.OpenRoot(p.Proc("root"))
	tracee.Check("open the root of the service", err)
	defer root.Close()

	err = errors.Join(root.MkdirAll("dev/shm", 0o777), root.MkdirAll("sys/fs/cgroup", 0o755))

	const cpus = "sys/devices/system/cpu/"
	for core := range Cores {
		err = errors.Join(err, root.MkdirAll(fmt.Sprint(cpus, "cpu", core), 0o755))
	}
	for _, name := range []string{"online", "possible", "present"} {
		err = errors.Join(err, root.WriteFile(cpus+name, fmt.Appendf(nil, "0-%d\n", Cores-1), 0o444))
	}

	err = errors.Join(err, root.Symlink("/proc/self/fd", "dev/fd"))
	for fd, name := range []string{"stdin", "stdout", "stderr"} {
		err = errors.Join(err, root.Symlink(fmt.Sprint("/proc/self/fd/", fd), "dev/"+name))
	}
	tracee.Check("fill /dev and /sys", err)
}
