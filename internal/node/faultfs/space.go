package faultfs

import "raftlab/node/storage/vfs"

// Resize limits the total size of all files, in bytes. Writes beyond the limit fail with ENOSPC. Zero means no limit.
func (m *Mem) Resize(size int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.size = size
}

// Space reports the limit that Resize has set as the size of the disk. Without a limit, the size is 1 PiB.
func (m *Mem) Space(string) (vfs.Space, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	total := m.size
	if total == 0 {
		total = 1 << 50
	}
	return vfs.Space{Total: total, Free: max(0, total-m.used())}, nil
}

// used returns the total size of all files. The caller must hold m.mu.
func (m *Mem) used() (size int64) {
	for _, d := range m.dirs {
		for _, file := range d.names {
			size += file.data.size()
		}
	}
	return size
}

// refuses reports whether the disk is too full for files to grow by `growth` bytes. The caller must hold m.mu.
func (m *Mem) refuses(growth int64) bool { return m.size > 0 && growth > 0 && growth > m.size-m.used() }
