package disk

import "raftlab/internal/backend/containers"

// Usage counts a directory as a file.
func (m *Mount) Usage() (usage containers.Usage) {
	m.disk.mu.Lock()
	defer m.disk.mu.Unlock()
	if m.tree == nil {
		return usage
	}

	dirs, _ := m.mem.List("/") // the root exists, and so does each directory in it
	for dir := range dirs {
		names, _ := m.mem.List(memDir(dir))
		usage.Files += len(names)
	}
	usage.Open = int(m.tree.descriptors.Load())
	return usage
}
