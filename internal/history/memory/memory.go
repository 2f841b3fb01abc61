// Package memory keeps the one budget that the readers and the searches of a check share: the smaller of the user's limit and what the
// machine leaves. A Go program cannot recover from a failed allocation, so they ask for Room before they grow. They ask with estimates, so
// a check can exceed the budget a little.
package memory

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

const (
	smallBytes = 16 << 20 // too little to ask the system for
	unlimited  = math.MaxInt64 / 2
)

// ErrNoRoom ends each error of Room.
var ErrNoRoom = errors.New("give raftlab more memory, or record a shorter history")

// ofUser is the value of --memory, or 0.
var ofUser atomic.Int64

// Limit sets the user's limit for the whole process, so only a command calls it. Zero means none. Go then also collects its garbage
// before the budget is used up.
func Limit(bytes int64) (restore func()) {
	const collectorMin = 4 * smallBytes // below it, the collector would run all the time

	userBefore := ofUser.Swap(bytes)
	collectorBefore := debug.SetMemoryLimit(-1)
	budget := inUse() + tightest().leftBytes - smallBytes
	debug.SetMemoryLimit(min(collectorBefore, max(budget, collectorMin)))

	return func() {
		ofUser.Store(userBefore)
		debug.SetMemoryLimit(collectorBefore)
	}
}

// Room returns an error if the budget does not have this much more memory.
func Room(bytes int64) error {
	if bytes < smallBytes || tightest().leftBytes >= bytes {
		return nil
	}

	debug.FreeOSMemory()
	l := tightest()
	if l.leftBytes >= bytes {
		return nil
	}
	return fmt.Errorf("the history needs another %d MiB of memory, but %s leaves %d MiB; %w", bytes>>20, l.name, max(l.leftBytes, 0)>>20, ErrNoRoom)
}

// Growth watches work that grows in small steps, such as a search. The zero value is ready for use.
type Growth struct{ askedAtBytes int64 }

// Room returns an error if the process has grown since the last question, and the budget is almost used up.
func (g *Growth) Room() error {
	const stepBytes = smallBytes / 4

	now := inUse()
	if g.askedAtBytes == 0 {
		g.askedAtBytes = now
	}
	if now < g.askedAtBytes+stepBytes {
		return nil
	}
	g.askedAtBytes = now
	return Room(2 * smallBytes)
}

// inUse is the memory that Go has from the system, as debug.SetMemoryLimit counts it.
func inUse() int64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64() - samples[1].Value.Uint64())
}

type limit struct {
	name      string
	leftBytes int64
}

func tightest() limit {
	l := ofMachine(os.DirFS("/"), cgroupBytes())
	user := ofUser.Load()
	if user > 0 && user-inUse() < l.leftBytes {
		return limit{"--memory", user - inUse()}
	}
	return l
}

// cgroupBytes is the limit of the process's control group, of version 1 or 2, or of a group above it.
var cgroupBytes = sync.OnceValue(func() int64 {
	bytes, err := memlimit.FromCgroup()
	if err != nil { // also if there is no limit
		return unlimited
	}
	return int64(min(bytes, unlimited))
})

// ofMachine returns the tightest limit of Linux. The files are those of proc(5), and of cgroup-v2.rst and cgroup-v1/memory.rst in the
// kernel's Documentation/admin-guide. Other systems have none of them.
func ofMachine(system fs.FS, cgroupBytes int64) limit {
	number := func(file, label string, missing int64) int64 {
		text, _ := fs.ReadFile(system, file)
		_, rest, _ := strings.Cut("\n"+string(text), "\n"+label)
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

	// A container sees its own group at the root, and shares the limit among its processes. Its swap does not count: it may be off, and a
	// check that swaps takes minutes.
	inGroup := number("proc/self/status", "RssAnon:", 0)
	switch cgroupBytes {
	case number("sys/fs/cgroup/memory.max", "", 0):
		inGroup = max(inGroup, number("sys/fs/cgroup/memory.stat", "anon ", 0))
	case number("sys/fs/cgroup/memory/memory.limit_in_bytes", "", 0):
		inGroup = max(inGroup, number("sys/fs/cgroup/memory/memory.stat", "total_rss ", 0))
	}

	const arenaBytes = 64 << 20 // Go reserves addresses in such steps
	least := limit{"the machine", number("proc/meminfo", "MemAvailable:", unlimited) + number("proc/meminfo", "SwapFree:", 0)}
	for _, l := range []limit{
		{"ulimit -v", number("proc/self/limits", "Max address space", unlimited) - number("proc/self/status", "VmSize:", 0) - arenaBytes},
		{"ulimit -d", number("proc/self/limits", "Max data size", unlimited) - number("proc/self/status", "VmData:", 0)},
		{"the limit of the container", cgroupBytes - inGroup},
	} {
		if l.leftBytes < least.leftBytes {
			least = l
		}
	}
	return least
}
