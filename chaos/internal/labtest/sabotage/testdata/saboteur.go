package main

// This file joins the copy of the example store. It compiles only for virtual time, which has syscall.LabReal.

import (
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"syscall"
	"time"
	"unsafe"
)

// The statements use these names, because their files may lack the imports.
var (
	nodeLock = new(sync.Mutex) // newNode replaces it
	nowhere  *int
	sleep    = time.Sleep
	exit     = os.Exit
)

var plot struct {
	statement, left int
	harm, secret    string
}

func init() {
	var processes int
	_, err := fmt.Sscanf(os.Getenv("SABOTAGE"), "%d,%d,%d,%s", &plot.statement, &plot.left, &processes, &plot.harm)
	if err != nil {
		panic(err)
	}

	plot.secret = os.Getenv("SABOTAGE_SECRET")
	if rand.N(processes) > 0 {
		plot.statement = 0
	}
}

// harmAt counts an execution of a statement, and returns the harm that is due now.
func harmAt(statement int) string {
	if statement != plot.statement {
		return ""
	}
	plot.left--
	if plot.left != 0 {
		return ""
	}

	report := fmt.Appendf(nil, "%s %d\n", *self, time.Now().UnixNano())
	usePipe("fired", syscall.O_WRONLY, syscall.SYS_WRITE, report)
	usePipe("noted", syscall.O_RDONLY, syscall.SYS_READ, report)
	return plot.harm
}

// usePipe reads or writes a named pipe of the benchmark. The lab sees no such call.
func usePipe(name string, mode, call uintptr, data []byte) {
	path := []byte(plot.secret + "/" + name + "\x00")
	fd, errno := uintptr(0), syscall.EINTR
	for errno == syscall.EINTR {
		fd, errno = syscall.LabReal(syscall.SYS_OPENAT, 0, uintptr(unsafe.Pointer(&path[0])), mode, 0, 0, 0)
	}
	if errno != 0 {
		panic(errno)
	}

	for errno = syscall.EINTR; errno == syscall.EINTR; {
		_, errno = syscall.LabReal(call, fd, uintptr(unsafe.Pointer(&data[0])), uintptr(len(data)), 0, 0, 0)
	}
	syscall.LabReal(syscall.SYS_CLOSE, fd, 0, 0, 0, 0, 0)
}

// holdLock keeps the lock for the next minute, unless its caller has it already. The caller then sleeps for that minute.
func holdLock() time.Duration {
	end := time.Now().Add(time.Minute)
	go func() {
		nodeLock.Lock()
		defer nodeLock.Unlock()
		time.Sleep(time.Until(end))
	}()
	return time.Minute
}
