package labguest

import (
	"runtime"
	"time"
)

// Computing takes no virtual time, so no timer could fire and no message could arrive between two steps of a goroutine. On a busy machine
// they can, because the goroutine loses its core. A stall stands for that.
const (
	stallsApart = 5 * time.Millisecond // each stall costs a turn
	afterStall  = time.Millisecond     // work that has piled up behind a stall is done before the next one begins
)

var nextStall int64 // the earliest time

// stall lets the calling goroutine lose up to page.Stall before it takes a lock or after it has received, and reports whether it has.
func stall(random uint32) bool {
	if page.Stall == 0 || runtime.LabNow() < nextStall {
		return false
	}
	nextStall = runtime.LabNow() + int64(stallsApart)
	time.Sleep(time.Duration(1 + int64(random)%page.Stall))
	nextStall = max(nextStall, runtime.LabNow()+int64(afterStall))
	return true
}
