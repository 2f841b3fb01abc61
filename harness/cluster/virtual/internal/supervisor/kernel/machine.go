//go:build linux && amd64

package kernel

import (
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/procfs"
	"raftlab/harness/cluster/virtual/internal/supervisor/sandbox"
	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
)

// user is pretended, because a namespace that needs no privileges has only one real user.
type user struct {
	ids    [2]identity
	groups []uint32
}

type identity struct{ real, effective, saved uint32 }

// The indexes of user.ids.
const ofUser, ofGroup = 0, 1

// unchanged is -1 as a user or a group.
const unchanged = 1<<32 - 1

// setIDs takes the arguments of setresuid(2). Groups may always change, because setpriv changes them last, with a capability.
func (t *thread) setIDs(of int, wanted ...uint64) outcome {
	old := t.ids[of]
	ids := []uint32{old.real, old.effective, old.saved}
	for i, id := range wanted {
		switch {
		case uint32(id) == unchanged:
		case of == ofUser && old.effective != 0 && !slices.Contains([]uint32{old.real, old.effective, old.saved}, uint32(id)):
			return failure(unix.EPERM)
		default:
			ids[i] = uint32(id)
		}
	}
	t.ids[of] = identity{ids[0], ids[1], ids[2]}
	return 0
}

func setID(of int) handler {
	return func(t *thread, a args) outcome {
		if of == ofUser && t.ids[ofUser].effective != 0 {
			return t.setIDs(of, unchanged, a[0])
		}
		return t.setIDs(of, a[0], a[0], a[0])
	}
}

func setTwoIDs(of int) handler {
	return func(t *thread, a args) outcome {
		before := t.ids[of].real
		result := t.setIDs(of, a[0], a[1])
		if result == 0 && (uint32(a[0]) != unchanged || t.ids[of].effective != before) { // setreuid(2)
			t.ids[of].saved = t.ids[of].effective
		}
		return result
	}
}

func setThreeIDs(of int) handler {
	return func(t *thread, a args) outcome { return t.setIDs(of, a[0], a[1], a[2]) }
}

func realID(of int) handler {
	return func(t *thread, _ args) outcome { return outcome(t.ids[of].real) }
}

func effectiveID(of int) handler {
	return func(t *thread, _ args) outcome { return outcome(t.ids[of].effective) }
}

func threeIDs(of int) handler {
	return func(t *thread, a args) outcome {
		for i, id := range []uint32{t.ids[of].real, t.ids[of].effective, t.ids[of].saved} {
			tracee.Put(t, a[i], id)
		}
		return 0
	}
}

func setgroups(t *thread, a args) outcome {
	const groupsMax = 65536
	if uint32(a[0]) > groupsMax {
		return failure(unix.EINVAL)
	}
	t.groups = slices.Sorted(slices.Values(tracee.GetAll[uint32](t, a[1], int(uint32(a[0])))))
	return 0
}

func getgroups(t *thread, a args) outcome {
	if room := int(int32(a[0])); room != 0 && room < len(t.groups) {
		return failure(unix.EINVAL)
	} else if room != 0 {
		tracee.Put(t, a[1], t.groups...)
	}
	return outcome(len(t.groups))
}

func getaffinity(t *thread, a args) outcome {
	if uint32(a[1]) == 0 || a[1]%8 != 0 {
		return failure(unix.EINVAL)
	}
	tracee.Put[uint64](t, a[2], 1<<sandbox.Cores-1)
	return 8
}

func getcpu(t *thread, a args) outcome {
	tracee.Offer[int32](t, a[0], 0)
	tracee.Offer[int32](t, a[1], 0)
	return 0
}

func sysinfo(t *thread, a args) outcome {
	uptime := (t.k.now - t.k.spec.Boot) / second
	tracee.Put(t, a[0], unix.Sysinfo_t{Uptime: uptime, Totalram: procfs.Memory, Freeram: procfs.FreeMemory, Procs: 1, Unit: 1})
	return 0
}

func getrusage(t *thread, a args) outcome {
	var usage unix.Rusage
	if int32(a[0]) != unix.RUSAGE_CHILDREN {
		usage.Utime, usage.Maxrss = unix.NsecToTimeval(t.p.used), 10000
	}
	tracee.Put(t, a[1], usage)
	return 0
}

func times(t *thread, a args) outcome {
	const clockTick = 10 * millisecond
	tracee.Offer(t, a[0], unix.Tms{Utime: t.p.used / clockTick})
	return outcome((t.k.now - t.k.spec.Boot) / clockTick)
}

// mincore says that all pages are in memory.
func mincore(t *thread, a args) outcome {
	result := t.real()
	if result == 0 {
		t.Write(a[2], slices.Repeat([]byte{1}, int(a[1]+4095)/4096))
	}
	return result
}

// adjtimex only reads the clock.
func adjtimex(t *thread, a args) outcome {
	place := a[0]
	if t.number == unix.SYS_CLOCK_ADJTIME {
		place = a[1]
	}
	if tracee.Get[uint32](t, place) != 0 {
		return failure(unix.EPERM)
	}
	tracee.Put(t, place, unix.Timex{Time: unix.NsecToTimeval(t.reading(unix.CLOCK_REALTIME)), Precision: 1, Tick: 10000})
	return unix.TIME_OK
}

// prlimit stops only for the limits that the sandbox has lowered. Scripts raise them to those of Docker, and end if that fails.
func prlimit(t *thread, a args) outcome {
	const dockerFiles = 1 << 20 // the default of fs.nr_open
	switch {
	case a[2] == 0:
	case uint32(a[1]) == unix.RLIMIT_CORE:
		a[2] = 0
	default:
		wanted := tracee.Get[unix.Rlimit](t, a[2])
		if wanted.Cur <= wanted.Max && wanted.Max <= dockerFiles {
			a[2] = t.scratch()
			tracee.Put(t, a[2], min(wanted.Cur, t.k.box.FilesMax), min(wanted.Max, t.k.box.FilesMax))
		}
	}
	return t.instead(unix.SYS_PRLIMIT64, a[:4]...)
}

func prctl(t *thread, a args) outcome {
	const getAuxiliaryVector = 0x41555856 // PR_GET_AUXV
	switch option := int32(a[0]); option {
	case getAuxiliaryVector: // as before Linux 6.4; programs then read /proc
		return failure(unix.EINVAL)
	case unix.PR_SET_SECCOMP:
		return t.setSeccomp(a[1], a[2])
	case unix.PR_SET_PDEATHSIG:
		t.p.doomed = t.p.doomed || unix.Signal(a[1]) == unix.SIGKILL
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
func (t *thread) setSeccomp(mode, program uint64) outcome {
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
	if uint32(a[0]) != unchanged {
		t.k.Ignore("another personality")
	}
	return 0
}
