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

// futexWord is a word as a call names it.
type futexWord struct {
	address pointer
	private bool // FUTEX_PRIVATE_FLAG
}

type futexWait struct {
	word     futexWord
	expected uint32
	bits     uint32

	active bool
	key    futexKey // a requeue changes it
}

func (t *thread) futexKey(word futexWord) futexKey {
	if word.address%4 != 0 {
		panic(unix.EINVAL)
	}

	if !word.private {
		for _, m := range t.sharedMappings() {
			if word.address >= m.from && word.address < m.to {
				return futexKey{object: m.object, offset: m.offsetOf(word.address)}
			}
		}
	}
	return futexKey{process: t.p, offset: uint64(word.address)}
}

func futex(t *thread, a args) outcome {
	// The operation decides what an argument means, so some have several names.
	address := a[0].Pointer()
	command := a[1].Uint()
	expected := a[2].Uint()
	count := int(a[2].Int())
	timeoutAt := a[3].Pointer()
	secondCount := int(a[3].Int())
	secondAddress := a[4].Pointer()
	bits := a[5].Uint()
	expectedForRequeue := a[5].Uint()
	change := a[5].Uint()

	k := t.k
	word := futexWord{address, command&futexPrivate != 0}
	secondWord := futexWord{secondAddress, word.private}

	switch op := command &^ (futexPrivate | futexRealtime); op {
	case futexWaitOp:
		wait := futexWait{word: word, expected: expected, bits: allBits}
		return t.waitAtFutex(wait, func() timeout { return t.timespec(timeoutAt) })

	case futexWaitBits:
		clock := int32(unix.CLOCK_MONOTONIC)
		if command&futexRealtime != 0 {
			clock = unix.CLOCK_REALTIME
		}
		wait := futexWait{word: word, expected: expected, bits: bits}
		return t.waitAtFutex(wait, func() timeout { return t.until(t.timespec(timeoutAt), clock) })

	case futexWake:
		return k.wakeFutex(t.futexKey(word), max(count, 1), allBits)

	case futexWakeBits:
		return k.wakeFutex(t.futexKey(word), max(count, 1), bits)

	case futexRequeue, futexCompareRequeue:
		if op == futexCompareRequeue && tracee.Get[uint32](t, address) != expectedForRequeue {
			return failure(unix.EAGAIN)
		}
		from := t.futexKey(word)
		to := t.futexKey(secondWord)
		woken := k.wakeFutex(from, count, allBits)
		return woken + k.requeueFutex(from, to, secondCount)

	case futexWakeOp:
		holds := t.changeFutex(secondAddress, change)
		woken := k.wakeFutex(t.futexKey(word), max(count, 1), allBits)
		if holds {
			woken += k.wakeFutex(t.futexKey(secondWord), max(secondCount, 1), allBits)
		}
		return woken

	default:
		return t.refuse(fmt.Sprint("the operation ", op, " of futex"), unix.ENOSYS)
	}
}

func (t *thread) waitAtFutex(wait futexWait, limit func() timeout) outcome {
	if !t.futex.active {
		wait.key = t.futexKey(wait.word)
		d := limit()
		if tracee.Get[uint32](t, wait.word.address) != wait.expected {
			return failure(unix.EAGAIN)
		}
		if t.expired(d) {
			return t.inVain(failure(unix.ETIMEDOUT))
		}

		wait.active = true
		t.futex = wait
		t.k.futexes = append(t.k.futexes, t)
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

// requeueFutex moves at most so many waiters to the end of another queue.
func (k *kernel) requeueFutex(from, to futexKey, count int) (moved outcome) {
	for _, t := range slices.Clone(k.futexes) {
		if t.futex.key == from && int(moved) < count {
			t.futex.key = to
			k.futexes = append(without(k.futexes, t), t)
			moved++
		}
	}
	return moved
}

func (k *kernel) wakeFutex(key futexKey, count int, bits uint32) (woken outcome) {
	k.futexes = slices.DeleteFunc(k.futexes, func(t *thread) bool {
		isMeant := t.futex.key == key && t.futex.bits&bits != 0
		if !isMeant || int(woken) >= count {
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
func (t *thread) changeFutex(address pointer, code uint32) bool {
	// The fields of FUTEX_OP in futex(2). The two numbers have 12 bits and a sign.
	op := code >> 28 & 7
	comparison := code >> 24 & 15
	operand := int32(code<<8) >> 20
	bound := int32(code<<20) >> 20
	if isShift := code>>31 != 0; isShift {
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
		var value uint32
		isShared := !t.futex.word.private && t.TryRead(t.futex.word.address, tracee.MemoryOf(&value))
		if isShared && value != t.futex.expected {
			k.futexes = without(k.futexes, t)
			t.woken = true
			t.wake()
		}
	}
}
