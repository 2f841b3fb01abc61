package child

import (
	"math/rand/v2"
	"os"
	"runtime"
	"strconv"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"
)

// users counts the calls of OnOneCore that use each core.
var users = struct {
	sync.Mutex
	of map[int]int
}{of: map[int]int{}}

// OnOneCore calls do. The processes that it starts, and theirs, use only one core: the one that the fewest such calls use. The processes of a
// run in virtual time take turns, and to wake a process on another core costs about as much as its turn.
func OnOneCore(do func()) {
	runtime.LockOSThread() // a child inherits the cores of the thread that starts it: sched_setaffinity(2)
	defer runtime.UnlockOSThread()
	var allowed, one unix.CPUSet
	if unix.SchedGetaffinity(0, &allowed) == nil {
		core := takeCore(&allowed)
		defer releaseCore(core)
		one.Set(core)
		if unix.SchedSetaffinity(0, &one) == nil {
			defer unix.SchedSetaffinity(0, &allowed)
		}
	}
	do()
}

// LendCore chooses a core like OnOneCore, for a child that compiles on all cores first. A child with the variable gets this core from
// StayOnCore.
func LendCore() (variable string, release func()) {
	var allowed unix.CPUSet
	if unix.SchedGetaffinity(0, &allowed) != nil {
		return coreVariable + "=", func() {}
	}
	core := takeCore(&allowed)
	return coreVariable + "=" + strconv.Itoa(core), func() { releaseCore(core) }
}

const coreVariable = "RAFTLAB_CORE"

// HasLentCore reports whether the parent has chosen a core for this process.
func HasLentCore() bool { return os.Getenv(coreVariable) != "" }

// StayOnCore keeps this process on one core, with all its threads and its later children, until the call of release.
func StayOnCore() (release func()) {
	var allowed, one unix.CPUSet
	if unix.SchedGetaffinity(0, &allowed) != nil {
		return func() {}
	}

	choices := allowed
	lent, err := strconv.Atoi(os.Getenv(coreVariable))
	if err == nil && lent >= 0 && allowed.IsSet(lent) {
		choices.Zero()
		choices.Set(lent)
	}
	core := takeCore(&choices)
	one.Set(core)
	bindThreads(&one)
	return func() {
		bindThreads(&allowed)
		releaseCore(core)
	}
}

// bindThreads looks again, because a thread that was not yet bound may have started another. A failure only costs time.
func bindThreads(cores *unix.CPUSet) {
	bound := map[int]bool{}
	for before := -1; len(bound) > before; {
		before = len(bound)
		threads, _ := os.ReadDir("/proc/self/task")
		for _, thread := range threads {
			id, _ := strconv.Atoi(thread.Name())
			_ = unix.SchedSetaffinity(id, cores)
			bound[id] = true
		}
	}
}

func takeCore(allowed *unix.CPUSet) int {
	var cores []int
	for core := 0; len(cores) < allowed.Count(); core++ {
		if allowed.IsSet(core) {
			cores = append(cores, core)
		}
	}
	users.Lock()
	defer users.Unlock()
	best := presentCore() // the kernel prefers an idle one, so several hunts do not crowd on one core
	if !allowed.IsSet(best) {
		best = cores[0]
	}
	for _, i := range rand.Perm(len(cores)) {
		if users.of[cores[i]] < users.of[best] {
			best = cores[i]
		}
	}
	users.of[best]++
	return best
}

// presentCore returns the core on which the caller runs: getcpu(2). The call fails only for an invalid address.
func presentCore() int {
	var core uint32
	_, _, _ = unix.RawSyscall(unix.SYS_GETCPU, uintptr(unsafe.Pointer(&core)), 0, 0)
	return int(core)
}

func releaseCore(core int) {
	users.Lock()
	defer users.Unlock()
	users.of[core]--
}
