package source

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
)

// smallBytes is too little to ask the system for.
const smallBytes = 16 << 20

// ErrNoRoom ends each error of Room.
var ErrNoRoom = errors.New("give raftlab more memory, or record a shorter history")

// Room returns an error if the process cannot get this much more memory. A Go program cannot recover from a failed allocation, so a
// reader asks before each large one.
func Room(bytes int64) error {
	system := os.DirFS("/")
	if bytes < smallBytes || room(system, bytes) == nil {
		return nil
	}
	debug.FreeOSMemory()
	return room(system, bytes)
}

// room knows the limits of Linux, from proc(5) and Documentation/admin-guide/cgroup-v2.rst. Other systems have none of these files.
func room(system fs.FS, bytes int64) error {
	number := func(file, label string, missing int64) int64 {
		text, _ := fs.ReadFile(system, file)
		_, rest, _ := strings.Cut(string(text), label)
		words := append(strings.Fields(rest), "", "")
		n, err := strconv.ParseInt(words[0], 10, 64)
		switch {
		case err != nil: // also "unlimited" and "max"
			return missing
		case words[1] == "kB":
			return n << 10
		}
		return n
	}
	const unlimited = math.MaxInt64 / 2
	const arenaBytes = 64 << 20 // Go reserves addresses in such steps
	swap := number("proc/meminfo", "SwapFree:", 0)
	for _, limit := range []struct {
		name string
		left int64
	}{
		{"ulimit -v", number("proc/self/limits", "Max address space", unlimited) - number("proc/self/status", "VmSize:", 0) - arenaBytes},
		{"ulimit -d", number("proc/self/limits", "Max data size", unlimited) - number("proc/self/status", "VmData:", 0)},
		{"the limit of the container", number("sys/fs/cgroup/memory.max", "", unlimited) - number("proc/self/status", "RssAnon:", 0) + swap},
		{"the machine", number("proc/meminfo", "MemAvailable:", unlimited) + swap},
	} {
		if limit.left < bytes {
			return fmt.Errorf("the history needs another %d MiB of memory, but %s leaves %d MiB; %w",
				bytes>>20, limit.name, max(limit.left, 0)>>20, ErrNoRoom)
		}
	}
	return nil
}
