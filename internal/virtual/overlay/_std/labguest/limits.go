package labguest

import (
	"internal/strconv"
	"runtime"
	"strings"
	"syscall"

	"labguest/wire"
)

// refuse fails a call that Linux has, and virtual time does not. The verdict names it.
func refuse(what string, err errno) (uintptr, errno) {
	report(wire.Message{Op: wire.Refused}, what)
	return 0, err
}

// ignore lets a call succeed without the effect that it has on Linux. The verdict names it.
func ignore(what string) { report(wire.Message{Op: wire.Ignored}, what) }

func refuseCall(c *request) (uintptr, errno) {
	return refuse("the system call "+strconv.Itoa(int(c.Trap)), syscall.ENOSYS)
}

func refuseDup() (uintptr, errno) { return refuse("a copy of a file descriptor", syscall.ENOSYS) }

// refuseValue is refuse for a flag or a command that has only a number here.
func refuseValue(what string, value uintptr, err errno) (uintptr, errno) {
	return refuse(what+" 0x"+strconv.FormatUint(uint64(value), 16), err)
}

// refuseUnlessProbe is refuse, but names nothing if this part of the standard library asks, because it then reaches its aim in another way.
func refuseUnlessProbe(prober, what string, err errno) (uintptr, errno) {
	if caller(func(function string) bool { return strings.HasPrefix(function, prober) }) != "" {
		return 0, err
	}
	return refuse(what, err)
}

var named map[string]bool

// report sends m once for each function that asks.
func report(m wire.Message, what string) {
	text := what + "\x00" + caller(isOwn)
	if !named[text] {
		named[text] = true
		m.Data = []byte(text)
		tell(m)
	}
}

// caller returns the innermost function on the stack that is wanted, or an empty string.
func caller(wanted func(function string) bool) string {
	var stack [32]uintptr
	frames := runtime.CallersFrames(stack[:runtime.Callers(1, stack[:])])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if wanted(frame.Function) {
			return frame.Function
		}
	}
	return ""
}

// isOwn reports whether a function belongs to the program, and not to a package that only passes a call on.
func isOwn(function string) bool {
	first := function[:max(0, strings.IndexAny(function, "./"))]
	switch first {
	case "labguest", "syscall", "runtime", "internal", "os", "net", "io", "bufio", "path", "time", "sync", "context", "crypto", "log", "fmt":
		return false
	}
	return !strings.HasPrefix(function, "golang.org/x/sys/") && !strings.HasPrefix(function, "golang.org/x/net/")
}
