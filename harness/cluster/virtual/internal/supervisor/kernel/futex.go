//go:build linux && amd64

package kernel

import (
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
)

// The operations and flags of futex(2).
const (
	futexWaitOp, futexWake, futexRequeue, futexCompareRequeue, futexWakeOp, futexWaitBits, futexWakeBits = 0, 1, 3, 4, 5, 9, 10
	futexPrivate, futexRealtime                                                                          = 128, 256
	allBits                                                                                              = ^uint32(0)
)

// futexKey is a word in the memory of a process, or in an object that processes share.
type futexKey struct {
	process *process
	object  string
	offset  uint64
}

type futexWait struct {
	active bool
	key    futexKey
	bits   uint32
}

func (t *thread) futexKey(address uint64) futexKey {
	if address%4 != 0 {
		panic(unix.EINVAL)
	}
	if t.args[1]&futexPrivate == 0 {
		for _, m := range t.sharedMappings() {
			if address >= m.from && address < m.to {
				return futexKey{object: m.object, offset: address - m.from + m.offset}
			}
		}
	}
	return futexKey{process: t.p, offset: address}
}

func futex(t *thread, a args) outcome {
	k, count, further := t.k, int(int32(a[2])), int(int32(a[3]))
	switch op := uint32(a[1]) &^ (futexPrivate | futexRealtime); op {
	case futexWaitOp:
		return t.waitAtFutex(allBits, func() timeout { return t.timespec(a[3]) })
	case futexWaitBits:
		clock := int32(unix.CLOCK_MONOTONIC)
		if a[1]&futexRealtime != 0 {
			clock = unix.CLOCK_REALTIME
		}
		return t.waitAtFutex(uint32(a[5]), func() timeout { return t.until(t.timespec(a[3]), clock) })
	case futexWake:
		return k.wakeFutex(t.futexKey(a[0]), max(count, 1), allBits)
	case futexWakeBits:
		return k.wakeFutex(t.futexKey(a[0]), max(count, 1), uint32(a[5]))
	case futexRequeue, futexCompareRequeue:
		if op == futexCompareRequeue && tracee.Get[uint32](t, a[0]) != uint32(a[5]) {
			return failure(unix.EAGAIN)
		}
		from, to := t.futexKey(a[0]), t.futexKey(a[4])
		woken := k.wakeFutex(from, count, allBits)
		for _, other := range slices.Clone(k.futexes) {
			if other.futex.key == from && further > 0 {
				other.futex.key, k.futexes = to, append(without(k.futexes, other), other)
				woken, further = woken+1, further-1
			}
		}
		return woken
	case futexWakeOp:
		holds := t.changeFutex(a[4], uint32(a[5]))
		woken := k.wakeFutex(t.futexKey(a[0]), max(count, 1), allBits)
		if holds {
			woken += k.wakeFutex(t.futexKey(a[4]), max(further, 1), allBits)
		}
		return woken
	default:
		return t.refuse(fmt.Sprint("the operation ", op, " of futex"), unix.ENOSYS)
	}
}

func (t *thread) waitAtFutex(bits uint32, limit func() timeout) outcome {
	if !t.futex.active {
		key, d := t.futexKey(t.args[0]), limit()
		if tracee.Get[uint32](t, t.args[0]) != uint32(t.args[2]) {
			return failure(unix.EAGAIN)
		}
		if t.expired(d) {
			return t.inVain(failure(unix.ETIMEDOUT))
		}
		t.futex, t.k.futexes = futexWait{true, key, bits}, append(t.k.futexes, t)
	}
	switch {
	case t.woken:
		return 0
	case t.expired(forever):
		return failure(unix.ETIMEDOUT)
	case !t.interrupted():
		return t.wait()
	case t.deadline != nil:
		return failure(unix.EINTR)
	}
	return t.interrupt()
}

func (k *kernel) wakeFutex(key futexKey, count int, bits uint32) (woken outcome) {
	k.futexes = slices.DeleteFunc(k.futexes, func(t *thread) bool {
		if int(woken) >= count || t.futex.key != key || t.futex.bits&bits == 0 {
			return false
		}
		woken++
		t.woken = true
		t.wake()
		return true
	})
	return woken
}

// changeFutex executes the operation of FUTEX_WAKE_OP, and returns the result of its comparison.
func (t *thread) changeFutex(address uint64, code uint32) bool {
	op, comparison, operand, bound := code>>28&7, code>>24&15, int32(code<<8)>>20, int32(code<<20)>>20
	if code>>31 != 0 {
		operand = 1 << (operand & 31)
	}
	old := tracee.Get[int32](t, address)
	results := [...]int32{operand, old + operand, old | operand, old &^ operand, old ^ operand}
	answers := [...]bool{old == bound, old != bound, old < bound, old <= bound, old > bound, old >= bound}
	if int(op) >= len(results) || int(comparison) >= len(answers) {
		panic(unix.ENOSYS)
	}
	tracee.Put(t, address, results[op])
	return answers[comparison]
}

// wakeJoiners follows the end of a thread, or an exec. The kernel has changed words on which others wait: the one of set_tid_address(2),
// and those of robust locks, which may lie in the memory of other processes too (set_robust_list(2)). It wakes them as shared futexes.
func (k *kernel) wakeJoiners() {
	for _, t := range slices.Clone(k.futexes) {
		var word uint32
		isShared := t.args[1]&futexPrivate == 0 && t.TryRead(t.args[0], tracee.MemoryOf(&word))
		if isShared && word != uint32(t.args[2]) {
			k.futexes, t.woken = without(k.futexes, t), true
			t.wake()
		}
	}
}
