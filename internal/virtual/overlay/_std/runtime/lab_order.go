// Only one goroutine of the bubble, the holder, is known to Go's scheduler. The other runnable goroutines wait in labQueue. The holder
// changes only when it waits for a channel, a lock or a timer, or ends. The garbage collector may interrupt the holder, but cannot change the
// order of events.

package runtime

// labWaits reports whether a goroutine waits for a lock of the program, and not for the runtime.
func labWaits(w waitReason) bool {
	switch w {
	case waitReasonSyncMutexLock, waitReasonSyncRWMutexLock, waitReasonSyncRWMutexRLock, waitReasonSyncWaitGroupWait:
		return true
	}
	return false
}

func labBorn(gp *g) {
	gp.labID = 0
	if gp.bubble != nil {
		lab.goroutines++
		gp.labID = lab.goroutines
	}
}

// labStatus follows the changes of state of the bubble's goroutines.
func labStatus(gp *g, status uint32) {
	switch {
	case gp.goid == 0: // a timer runs on the system stack
	case status == _Grunning:
		lab.holder.set(gp)
	case gp == lab.holder.ptr() && (status == _Gdead || status == _Gwaiting && gp.waitreason.isIdleInSynctest()):
		lab.holder = 0
	}
}

// labEnqueue takes a runnable goroutine away from Go's scheduler.
func labEnqueue(gp *g) bool {
	if gp.bubble == nil || gp == lab.holder.ptr() {
		return false
	}
	if lab.n == len(labQueue) {
		throw("too many runnable goroutines for virtual time")
	}
	labQueue[lab.n].set(gp)
	lab.n++
	return true
}

// labDispatch gives the next holder to Go's scheduler.
//
//go:yeswritebarrierrec
func labDispatch() {
	if lab.holder != 0 || lab.n == 0 {
		return
	}
	i := uint32(0)
	if lab.n > 1 {
		i = lab.order.below(uint32(lab.n))
	}
	gp := labQueue[i].ptr()
	lab.n--
	labQueue[i] = labQueue[lab.n]
	if gp != lab.bubble.root {
		lab.stats.Hash = labMix(lab.stats.Hash^uint64(gp.labID)) + uint64(lab.program^lab.order)
	}
	lab.holder.set(gp)
	runqput(getg().m.p.ptr(), gp, true)
}

// LabPreempt sometimes lets another goroutine run, or time pass.
func LabPreempt() {
	gp := getg()
	mayYield := gp.labID != 0 && gp.bubble != nil && gp.m.locks == 0 && gp.labLogs == 0
	if lab.preempt != 0 && mayYield && lab.order.below(lab.preempt) == 0 {
		if !LabStall(uint32(lab.order.next())) {
			mcall(labYield)
		}
	}
}

func labYield(gp *g) {
	casgstatus(gp, _Grunning, _Grunnable)
	dropg()
	lab.holder = 0
	runqput(getg().m.p.ptr(), gp, false)
	schedule()
}

//go:yeswritebarrierrec
func labGosched() { timeSleep(1000) }

func labTie(t *timer) uint32 {
	if t.rand == 0 {
		lab.timers++
		return lab.timers
	}
	return t.rand
}
