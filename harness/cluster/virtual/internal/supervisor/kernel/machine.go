//go:build linux && amd64

package kernel

import (
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/procfs"
	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
)

// user is pretended, because a namespace that needs no privileges has only one real user.
type user struct {
	ids     [2]identity
	fileIDs [2]uint32 // of setfsuid(2)
	groups  []uint32
}

type identity struct{ real, effective, saved uint32 }

// The indexes of user.ids.
const ofUser, ofGroup = 0, 1

// unchanged is -1 as a user or a group.
const unchanged = 1<<32 - 1

// mayTake reports whether the thread may get an id. Groups may always change, because setpriv changes them last, with a capability.
func (t *thread) mayTake(of int, id uint32) bool {
	own := t.ids[of]
	hasIt := id == own.real || id == own.effective || id == own.saved
	return hasIt || of == ofGroup || own.effective == 0
}

// setIDs is setresuid(2).
func (t *thread) setIDs(of int, wanted identity) outcome {
	old := t.ids[of]
	for _, id := range [...]uint32{wanted.real, wanted.effective, wanted.saved} {
		if id != unchanged && !t.mayTake(of, id) {
			return failure(unix.EPERM)
		}
	}

	choose := func(wanted, old uint32) uint32 {
		if wanted == unchanged {
			return old
		}
		return wanted
	}
	t.ids[of] = identity{choose(wanted.real, old.real), choose(wanted.effective, old.effective), choose(wanted.saved, old.saved)}
	t.fileIDs[of] = t.ids[of].effective
	return 0
}

// setFileID returns the old id also after a failure, so a program calls it again to learn the outcome (setfsuid(2)).
func setFileID(of int) handler {
	return func(t *thread, a args) outcome {
		id := a[0].Uint()

		old := t.fileIDs[of]
		if id != unchanged && t.mayTake(of, id) {
			t.fileIDs[of] = id
		}
		return outcome(old)
	}
}

func setID(of int) handler {
	return func(t *thread, a args) outcome {
		id := a[0].Uint()

		if of == ofUser && t.ids[ofUser].effective != 0 {
			return t.setIDs(of, identity{unchanged, id, unchanged})
		}
		return t.setIDs(of, identity{id, id, id})
	}
}

func setTwoIDs(of int) handler {
	return func(t *thread, a args) outcome {
		realID := a[0].Uint()
		effectiveID := a[1].Uint()

		oldRealID := t.ids[of].real
		result := t.setIDs(of, identity{realID, effectiveID, unchanged})

		savedFollows := realID != unchanged || t.ids[of].effective != oldRealID // setreuid(2)
		if result == 0 && savedFollows {
			t.ids[of].saved = t.ids[of].effective
		}
		return result
	}
}

func setThreeIDs(of int) handler {
	return func(t *thread, a args) outcome {
		wanted := identity{real: a[0].Uint(), effective: a[1].Uint(), saved: a[2].Uint()}

		return t.setIDs(of, wanted)
	}
}

func realID(of int) handler {
	return func(t *thread, _ args) outcome { return outcome(t.ids[of].real) }
}

func effectiveID(of int) handler {
	return func(t *thread, _ args) outcome { return outcome(t.ids[of].effective) }
}

func threeIDs(of int) handler {
	return func(t *thread, a args) outcome {
		realAt := a[0].Pointer()
		effectiveAt := a[1].Pointer()
		savedAt := a[2].Pointer()

		tracee.Put(t, realAt, t.ids[of].real)
		tracee.Put(t, effectiveAt, t.ids[of].effective)
		tracee.Put(t, savedAt, t.ids[of].saved)
		return 0
	}
}

func setgroups(t *thread, a args) outcome {
	count := a[0].Uint()
	groupsAt := a[1].Pointer()

	const groupsMax = 65536
	if count > groupsMax {
		return failure(unix.EINVAL)
	}

	groups := tracee.GetAll[uint32](t, groupsAt, int(count))
	t.groups = slices.Sorted(slices.Values(groups))
	return 0
}

func getgroups(t *thread, a args) outcome {
	room := int(a[0].Int())
	groupsAt := a[1].Pointer()

	switch {
	case room == 0: // the program only asks for the count
	case room < len(t.groups):
		return failure(unix.EINVAL)
	default:
		tracee.Put(t, groupsAt, t.groups...)
	}
	return outcome(len(t.groups))
}

func getrandom(t *thread, a args) outcome {
	buffer := part{a[0].Pointer(), a[1].Ulong()}

	return t.fillRandom(message{parts: []part{buffer}})
}

func getcpu(t *thread, a args) outcome {
	coreAt := a[0].Pointer()
	nodeAt := a[1].Pointer()

	tracee.Offer[int32](t, coreAt, 0)
	tracee.Offer[int32](t, nodeAt, 0)
	return 0
}

func sysinfo(t *thread, a args) outcome {
	infoAt := a[0].Pointer()

	uptime := (t.k.now - t.k.spec.Boot) / second
	tracee.Put(t, infoAt, unix.Sysinfo_t{Uptime: uptime, Totalram: procfs.Memory, Freeram: procfs.FreeMemory, Procs: 1, Unit: 1})
	return 0
}

func getrusage(t *thread, a args) outcome {
	who := a[0].Int()
	usageAt := a[1].Pointer()

	used := t.p.used
	if who == unix.RUSAGE_THREAD {
		used = t.used
	}

	var usage unix.Rusage
	if who != unix.RUSAGE_CHILDREN {
		usage.Utime = unix.NsecToTimeval(used)
		usage.Maxrss = 10000
	}
	tracee.Put(t, usageAt, usage)
	return 0
}

func times(t *thread, a args) outcome {
	timesAt := a[0].Pointer()

	const clockTick = 10 * millisecond
	tracee.Offer(t, timesAt, unix.Tms{Utime: t.p.used / clockTick})
	return outcome((t.k.now - t.k.spec.Boot) / clockTick)
}

// mincore says that all pages are in memory.
func mincore(t *thread, a args) outcome {
	size := a[1].Ulong()
	vectorAt := a[2].Pointer()

	result := t.real()
	if result == 0 {
		const pageSize = 4096
		pages := int(size+pageSize-1) / pageSize
		t.Write(vectorAt, slices.Repeat([]byte{1}, pages))
	}
	return result
}

func adjtimex(t *thread, a args) outcome {
	timexAt := a[0].Pointer()

	return t.adjustClock(timexAt)
}

func clockAdjtime(t *thread, a args) outcome {
	timexAt := a[1].Pointer()

	return t.adjustClock(timexAt)
}

// adjustClock only reads the clock, as in a container, which lacks CAP_SYS_TIME.
func (t *thread) adjustClock(timexAt pointer) outcome {
	modes := tracee.Get[uint32](t, timexAt)
	if modes != 0 && modes != unix.ADJ_OFFSET_SS_READ {
		return failure(unix.EPERM)
	}

	tracee.Put(t, timexAt, unix.Timex{Time: unix.NsecToTimeval(t.reading(unix.CLOCK_REALTIME)), Precision: 1, Tick: 10000})
	return unix.TIME_OK
}

func prlimit(t *thread, a args) outcome {
	pid := a[0].Int()
	resource := a[1].Uint()
	newAt := a[2].Pointer()
	oldAt := a[3].Pointer()

	return t.setLimit(pid, resource, newAt, oldAt)
}

func setrlimit(t *thread, a args) outcome {
	resource := a[0].Uint()
	newAt := a[1].Pointer()

	return t.setLimit(0, resource, newAt, 0)
}

// setLimit gets only the limits that the sandbox has lowered. Scripts raise them to those of Docker, and end if that fails.
func (t *thread) setLimit(pid int32, resource uint32, newAt, oldAt pointer) outcome {
	const dockerFiles = 1 << 20 // the default of fs.nr_open

	switch {
	case newAt == 0:
	case resource == unix.RLIMIT_CORE:
		newAt = 0
	default:
		wanted := tracee.Get[unix.Rlimit](t, newAt)
		if wanted.Cur <= wanted.Max && wanted.Max <= dockerFiles {
			newAt = t.scratch()
			tracee.Put(t, newAt, unix.Rlimit{Cur: min(wanted.Cur, t.k.box.FilesMax), Max: min(wanted.Max, t.k.box.FilesMax)})
		}
	}

	return t.instead(unix.SYS_PRLIMIT64, argument(pid), argument(resource), argument(newAt), argument(oldAt))
}

func prctl(t *thread, a args) outcome {
	option := a[0].Int()
	value := a[1].Ulong()
	filterAt := a[2].Pointer() // of PR_SET_SECCOMP

	const getAuxiliaryVector = 0x41555856 // PR_GET_AUXV
	switch option {
	case getAuxiliaryVector: // as before Linux 6.4; programs then read /proc
		return failure(unix.EINVAL)
	case unix.PR_SET_SECCOMP:
		return t.setSeccomp(value, filterAt)
	case unix.PR_SET_PDEATHSIG:
		t.p.doomed = t.p.doomed || unix.Signal(value) == unix.SIGKILL
		return pass
	case unix.PR_SET_NAME, unix.PR_GET_NAME, unix.PR_GET_PDEATHSIG, unix.PR_SET_DUMPABLE, unix.PR_GET_DUMPABLE,
		unix.PR_SET_KEEPCAPS, unix.PR_GET_KEEPCAPS, unix.PR_CAPBSET_READ, unix.PR_CAPBSET_DROP, unix.PR_CAP_AMBIENT, unix.PR_GET_SECUREBITS,
		unix.PR_SET_SECUREBITS, unix.PR_SET_NO_NEW_PRIVS, unix.PR_GET_NO_NEW_PRIVS, unix.PR_SET_CHILD_SUBREAPER, unix.PR_GET_CHILD_SUBREAPER,
		unix.PR_SET_TIMERSLACK, unix.PR_GET_TIMERSLACK, unix.PR_SET_THP_DISABLE, unix.PR_GET_THP_DISABLE, unix.PR_SET_VMA, unix.PR_GET_SECCOMP,
		unix.PR_SET_PTRACER, unix.PR_GET_TID_ADDRESS, unix.PR_SET_MM:
		return pass
	default:
		return t.refuse(fmt.Sprint("the option ", option, " of prctl"), unix.EINVAL)
	}
}

// setSeccomp installs no filter, because that would also judge the calls that the supervisor makes in the name of the program. Elasticsearch
// starts only if a null pointer gets EFAULT, and its filter is then accepted (linuxImpl in its SystemCallFilter.java).
func (t *thread) setSeccomp(mode uint64, program pointer) outcome {
	if mode != unix.SECCOMP_MODE_FILTER { // also in Docker, whose filter excludes the strict mode (seccomp_may_assign_mode in kernel/seccomp.c)
		return failure(unix.EINVAL)
	}

	instructions := tracee.Get[uint16](t, program) // the first field of a struct sock_fprog
	if instructions == 0 || instructions > unix.BPF_MAXINSNS {
		return failure(unix.EINVAL)
	}

	t.k.Ignore("a filter of seccomp")
	return 0
}

// personality may only ask, because the addresses must not become random again.
func personality(t *thread, a args) outcome {
	persona := a[0].Uint()

	if persona != unchanged {
		t.k.Ignore("another personality")
	}
	return 0
}
