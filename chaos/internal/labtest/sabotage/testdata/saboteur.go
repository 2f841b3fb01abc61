package main

// This file joins the copy of the example store. It compiles only for virtual time, which has syscall.LabReal.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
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
	statement, left   int
	harm, aim, secret string
	isDue             bool // the moment of the aim has come, so each statement counts
}

func init() {
	var processes int
	_, err := fmt.Sscanf(os.Getenv("SABOTAGE"), "%d,%d,%d,%s", &plot.statement, &plot.left, &processes, &plot.harm)
	if err != nil {
		panic(err)
	}

	plot.secret = os.Getenv("SABOTAGE_PIPES")
	plot.aim = os.Getenv("SABOTAGE_AIM")
	if rand.N(processes) > 0 {
		plot.statement = 0
		plot.aim = ""
	}

	_, err = os.Stat("/data/log")
	noteMoment("first-start", err != nil)
	noteMoment("restart", err == nil)
}

func noteMoment(aim string, hasCome bool) { plot.isDue = plot.isDue || hasCome && aim == plot.aim }

func isDiskFull(err error) bool { return errors.Is(err, syscall.ENOSPC) }

// breaks reports whether a request is for the function that has died. It dies in a term, so no restart brings it back.
func (n *Node) breaks(ctx context.Context, r *http.Request) bool {
	functions := map[string]string{
		"GET /kv/{key}": "get", "DELETE /kv/{key}": "delete", "PUT /members/{id}": "add", "DELETE /members/{id}": "remove",
	}
	function := functions[r.Pattern]
	if r.URL.Query().Has("expect") {
		function = "cas"
	}
	if function == "" || function != plot.aim || n.term < plot.left {
		return false
	}

	if !plot.isDue {
		plot.isDue = true
		report(0)
	}
	if plot.harm == "hang" {
		<-ctx.Done()
	}
	return true
}

// refusal is the answer of the function that has died.
func refusal(ctx context.Context) error { return cmp.Or(ctx.Err(), errRefused) }

// harmAt counts an execution of a statement, and returns the harm that is due now.
func harmAt(statement int) string {
	isInFunction := plot.harm == "hang" || plot.harm == "refuse"
	if isInFunction || statement != plot.statement && !plot.isDue {
		return ""
	}
	plot.left--
	if plot.left != 0 {
		return ""
	}

	report(statement)
	return plot.harm
}

// report returns when the benchmark has noted the harm.
func report(statement int) {
	line := fmt.Appendf(nil, "%s %d %d\n", cmp.Or(*self, "unnamed"), time.Now().UnixNano(), statement)
	usePipe("fired", syscall.O_WRONLY, syscall.SYS_WRITE, line)
	usePipe("noted", syscall.O_RDONLY, syscall.SYS_READ, line)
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
