package chaostest

import "testing"

func TestASlowDiskIsNoStandstill(t *testing.T) {
	waiting := "goroutine 7 [select (durable), synctest bubble 1]:\nexample.com/store.run()"
	sync := "goroutine 8 [syscall, synctest bubble 1]:\nsyscall.Syscall(0x4a)\nos.(*File).Sync(0x1)"
	if why := standstill([]string{waiting, sync}); why != "" {
		t.Errorf("an fsync counts as a standstill: %s", why)
	}
	process := "goroutine 8 [syscall, synctest bubble 1]:\nsyscall.Syscall6(0xf7)\nos.(*Process).blockUntilWaitable(0x1)"
	if standstill([]string{waiting, process}) == "" {
		t.Error("waiting for a process does not count as a standstill")
	}
}

func TestALoopThatSleepsDoesNotHideTheOwnerOfALock(t *testing.T) {
	waiter := "goroutine 6 [sync.Mutex.Lock, synctest bubble 1]:\nsync.(*Mutex).Lock()\n\ta.go:1\nexample.com/store.(*Node).tick()\n\ta.go:2"
	loop := "goroutine 7 [sleep (durable), synctest bubble 1]:\ntime.Sleep(0x1)\n\ta.go:3\nexample.com/store.(*Node).tick()\n\ta.go:4"
	owner := "goroutine 8 [select (durable), synctest bubble 1]:\nnet/http.(*Server).Shutdown()\n\ta.go:5\nexample.com/store.(*Node).Stop()\n\ta.go:6"
	if found := owners([]string{waiter}, []string{waiter, loop, owner}); len(found) != 2 || found[0] != owner {
		t.Errorf("want the goroutine in Shutdown first, and then the loop; got %q", found)
	}
}
