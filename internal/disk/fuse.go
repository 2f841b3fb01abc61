//go:build linux

package disk

import (
	"context"
	"os"
	"path/filepath"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// node is a file or directory in the mounted file system. Its methods pass writes and changes of names to the Disk, so that a power
// cut can revert them. LoopbackNode passes all other operations to the real directory.
type node struct {
	fs.LoopbackNode
	disk *Disk
}

func (d *Disk) root() (fs.InodeEmbedder, error) {
	var st syscall.Stat_t
	if err := syscall.Stat(d.Files(), &st); err != nil {
		return nil, err
	}
	return &node{fs.LoopbackNode{RootData: &fs.LoopbackRoot{Path: d.Files(), Dev: uint64(st.Dev)}}, d}, nil
}

// WrapChild replaces each new node of the LoopbackNode.
func (n *node) WrapChild(context.Context, fs.InodeEmbedder) fs.InodeEmbedder {
	return &node{fs.LoopbackNode{RootData: n.RootData}, n.disk}
}

// mount mounts the disk. If shared is true, other users can access the files.
func (d *Disk) mount(at string, shared bool) (*fuse.Server, error) {
	root, err := d.root()
	if err != nil {
		return nil, err
	}
	return fs.Mount(at, root, &fs.Options{MountOptions: fuse.MountOptions{
		AllowOther: shared, FsName: "raftlab-disk", Name: "raftlab",
		DirectMountStrict: true, // mounts without the program fusermount, which some container images lack
		DisableXAttrs:     true, // otherwise the kernel reads an extended attribute before each write
		MaxWrite:          1 << 20,
	}})
}

func (n *node) where() string { return filepath.Join(n.RootData.Path, n.Path(n.Root())) }

func (n *node) Create(ctx context.Context, name string, flags, mode uint32, out *fuse.EntryOut) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	path := filepath.Join(n.where(), name)
	var f *os.File
	var err error
	if _, missing := os.Lstat(path); missing == nil {
		f, err = os.OpenFile(path, readable(flags), 0)
	} else {
		err = n.disk.Create(n.where(), name, func() (err error) {
			f, err = os.OpenFile(path, readable(flags)|os.O_CREATE, os.FileMode(mode))
			return err
		})
	}
	if err != nil {
		return nil, nil, 0, fs.ToErrno(err)
	}
	if caller, ok := fuse.FromContext(ctx); ok && os.Getuid() == 0 {
		_ = f.Chown(int(caller.Uid), int(caller.Gid))
	}
	child, failed := n.Lookup(ctx, name, out)
	if failed != 0 {
		f.Close()
		return nil, nil, 0, failed
	}
	return child, &handle{f, n.disk}, 0, 0
}

// readable adds read access to the flags of open(2), because the disk reads a sector before it changes the sector.
func readable(flags uint32) int {
	flags &^= syscall.O_APPEND | syscall.O_TRUNC | fuse.FMODE_EXEC | syscall.O_DIRECT | syscall.O_SYNC // for O_SYNC and O_DSYNC, the kernel sends an fsync after each write
	if flags&syscall.O_ACCMODE == syscall.O_WRONLY {
		flags = flags&^syscall.O_ACCMODE | syscall.O_RDWR
	}
	return int(flags)
}

func (n *node) Open(_ context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	f, err := os.OpenFile(n.where(), readable(flags), 0)
	if err != nil {
		return nil, 0, fs.ToErrno(err)
	}
	if flags&syscall.O_TRUNC != 0 {
		if err := n.disk.Truncate(f, 0); err != nil {
			f.Close()
			return nil, 0, fs.ToErrno(err)
		}
	}
	return &handle{f, n.disk}, 0, 0
}

// add calls a method of LoopbackNode that creates a name, so that a power cut can remove the name again.
func (n *node) add(name string, create func() (*fs.Inode, syscall.Errno)) (child *fs.Inode, failed syscall.Errno) {
	err := n.disk.Create(n.where(), name, func() error {
		if child, failed = create(); failed != 0 {
			return failed
		}
		return nil
	})
	return child, fs.ToErrno(err)
}

func (n *node) Mkdir(ctx context.Context, name string, mode uint32, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return n.add(name, func() (*fs.Inode, syscall.Errno) { return n.LoopbackNode.Mkdir(ctx, name, mode, out) })
}

func (n *node) Link(ctx context.Context, target fs.InodeEmbedder, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return n.add(name, func() (*fs.Inode, syscall.Errno) { return n.LoopbackNode.Link(ctx, target, name, out) })
}

func (n *node) Symlink(ctx context.Context, target, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return n.add(name, func() (*fs.Inode, syscall.Errno) { return n.LoopbackNode.Symlink(ctx, target, name, out) })
}

func (n *node) Mknod(ctx context.Context, name string, mode, device uint32, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return n.add(name, func() (*fs.Inode, syscall.Errno) { return n.LoopbackNode.Mknod(ctx, name, mode, device, out) })
}

func (n *node) Unlink(_ context.Context, name string) syscall.Errno {
	return fs.ToErrno(n.disk.Remove(n.where(), name))
}

func (n *node) Rmdir(_ context.Context, name string) syscall.Errno {
	return fs.ToErrno(n.disk.Remove(n.where(), name))
}

func (n *node) Rename(_ context.Context, name string, parent fs.InodeEmbedder, newName string, flags uint32) syscall.Errno {
	to, ok := parent.(*node)
	if !ok || flags != 0 {
		return syscall.ENOTSUP
	}
	return fs.ToErrno(n.disk.call("rename", nameIn(to.where(), newName), func() error { return n.disk.Rename(n.where(), name, to.where(), newName) }))
}

// Setattr changes the size of a file through the Disk, so that a power cut can restore the old size.
func (n *node) Setattr(ctx context.Context, h fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	if size, ok := in.GetSize(); ok {
		f, close, err := n.opened(h)
		if err != nil {
			return fs.ToErrno(err)
		}
		defer close()
		if err := n.disk.Truncate(f, int64(size)); err != nil {
			return fs.ToErrno(err)
		}
		in.Valid &^= fuse.FATTR_SIZE
	}
	n.disk.noteAttributes(inodeAt(n.where()))
	if own, ok := h.(*handle); ok {
		return own.Getattr(ctx, out) // changes of the times or the mode of an open file are ignored
	}
	return n.LoopbackNode.Setattr(ctx, nil, in, out)
}

func (n *node) opened(h fs.FileHandle) (*os.File, func(), error) {
	if own, ok := h.(*handle); ok {
		return own.file, func() {}, nil
	}
	f, err := os.OpenFile(n.where(), os.O_RDWR, 0)
	return f, func() { f.Close() }, err
}

func (n *node) OpendirHandle(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	stream, failed := fs.NewLoopbackDirStream(n.where())
	if failed != 0 {
		return nil, 0, failed
	}
	return &dirHandle{stream.(directory), n}, 0, 0
}

type directory interface {
	fs.FileReaddirenter
	fs.FileReleasedirer
	fs.FileSeekdirer
}

type dirHandle struct {
	directory
	node *node
}

func (h *dirHandle) Fsyncdir(context.Context, uint32) syscall.Errno {
	d, dir := h.node.disk, h.node.where()
	return fs.ToErrno(d.call("fsync", nameIn(dir, ""), func() error { return d.SyncDir(dir) }))
}

type handle struct {
	file *os.File
	disk *Disk
}

func (h *handle) Read(_ context.Context, dest []byte, off int64) (fuse.ReadResult, syscall.Errno) {
	return fuse.ReadResultFd(h.file.Fd(), off, len(dest)), 0
}

func (h *handle) Write(_ context.Context, data []byte, off int64) (uint32, syscall.Errno) {
	var n int
	err := h.disk.call("write", nameOf(h.file), func() (err error) {
		n, err = h.disk.Write(h.file, data, off)
		return err
	})
	return uint32(n), fs.ToErrno(err)
}

// onlyData is FUSE_FSYNC_FDATASYNC in include/uapi/linux/fuse.h.
const onlyData = 1

func (h *handle) Fsync(_ context.Context, flags uint32) syscall.Errno {
	kind := fullSync
	if flags&onlyData != 0 {
		kind = dataSync
	}
	return fs.ToErrno(h.disk.call("fsync", nameOf(h.file), func() error { return h.disk.sync(h.file, kind) }))
}

// Allocate refuses all modes that change data, such as holes. Programs must expect this answer (fallocate(2)).
func (h *handle) Allocate(_ context.Context, off, size uint64, mode uint32) syscall.Errno {
	if mode&^unix.FALLOC_FL_KEEP_SIZE != 0 {
		return syscall.EOPNOTSUPP
	}
	return fs.ToErrno(h.disk.Reserve(h.file, int64(off), int64(off+size), mode == unix.FALLOC_FL_KEEP_SIZE))
}

func (h *handle) Flush(context.Context) syscall.Errno { return 0 }

func (h *handle) Release(context.Context) syscall.Errno { return fs.ToErrno(h.file.Close()) }

func (h *handle) Getattr(_ context.Context, out *fuse.AttrOut) syscall.Errno {
	st, err := stat(h.file)
	if err != nil {
		return fs.ToErrno(err)
	}
	out.FromStat(&st)
	return 0
}
