//go:build linux && amd64

package kernel

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"
	"golang.org/x/sys/unix"
)

// The real order of a directory depends on the file system, and on ext4 also on its random key. Programs get that of our own hash of the
// names. As on ext4 (hash2pos in fs/ext4/dir.c), the offset of the descriptor is a hash, so a removal between two calls skips no name.

// lastPlace is the offset after all names.
const lastPlace = math.MaxInt32

// The offsets in a struct linux_dirent64.
const nextAt, sizeAt, typeAt, nameAt = 8, 16, 18, 19

type entry struct {
	name  string
	place int64
	raw   []byte
}

// entriesIn replaces the real numbers of inodes. As on overlayfs, they need not be those of stat.
func entriesIn(list []byte) (all []entry) {
	for len(list) > 0 {
		size := binary.NativeEndian.Uint16(list[sizeAt:])
		e := entry{name: unix.ByteSliceToString(list[nameAt:size]), raw: list[:size]}
		e.place = int64(xxhash.Sum64String(e.name)>>34) + 3
		if e.name == "." || e.name == ".." {
			e.place = int64(len(e.name))
		}

		binary.NativeEndian.PutUint64(e.raw, uint64(e.place))
		clear(e.raw[nameAt+len(e.name):])
		all = append(all, e)
		list = list[size:]
	}
	return all
}

// entriesFrom returns the rest of a directory in our order. It moves the offset.
func (k *kernel) entriesFrom(fd int, place int64) (all []entry, err error) {
	_, err = unix.Seek(fd, 0, unix.SEEK_SET)
	for n := 1; n > 0 && err == nil; {
		list := k.space(32 << 10)
		n, err = unix.Getdents(fd, list)
		all = append(all, entriesIn(slices.Clone(list[:max(n, 0)]))...)
	}

	all = slices.DeleteFunc(all, func(e entry) bool { return e.place < place })
	slices.SortFunc(all, func(a, b entry) int { return cmp.Or(cmp.Compare(a.place, b.place), cmp.Compare(a.name, b.name)) })
	return all, err
}

func getdents(t *thread, a args) outcome {
	fd := a[0].FD()
	listAt := a[1].Pointer()
	room := a[2].Uint()

	f := t.file(fd)
	defer f.close()
	if f.Dev == t.k.files.procDevice {
		return t.listProc(&f, listAt)
	}

	place, err := unix.Seek(f.fd, 0, unix.SEEK_CUR)
	if err != nil || !f.is(unix.S_IFDIR) {
		return pass // the kernel reports the error
	}
	if place == lastPlace {
		return 0
	}

	all, err := t.k.entriesFrom(f.fd, place)
	list, next := pack(all, int(room))
	_, moved := unix.Seek(f.fd, next, unix.SEEK_SET)
	if len(list) == 0 && len(all) > 0 {
		return failure(unix.EINVAL)
	}

	t.Write(listAt, list)
	return resultOf(len(list), cmp.Or(err, moved))
}

// pack returns the entries that fit into so many bytes, and the offset after them. Names with the same hash stay together.
func pack(all []entry, room int) (list []byte, next int64) {
	whole := 0
	for i, e := range all {
		if len(list)+len(e.raw) > room {
			return list[:whole], e.place
		}

		next = lastPlace
		if i+1 < len(all) {
			next = all[i+1].place
		}
		binary.NativeEndian.PutUint64(e.raw[nextAt:], uint64(next))

		list = append(list, e.raw...)
		if next != e.place {
			whole = len(list)
		}
	}
	return list, lastPlace
}
