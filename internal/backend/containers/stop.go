package containers

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// UsualGrace is the default of `docker stop` for Linux containers: https://docs.docker.com/reference/cli/docker/container/stop/
const UsualGrace = 10 * time.Second

// The engine numbers the real-time signals as glibc does: signal(7).
const (
	realTimeMin = 34
	realTimeMax = 64
)

// ParseSignal reads the forms that the engine accepts: 2, INT, SIGINT and SIGRTMIN+3.
func ParseSignal(text string) (syscall.Signal, error) {
	name := strings.TrimPrefix(strings.ToUpper(text), "SIG")
	known := unix.SignalNum("SIG" + name)
	if known != 0 {
		return known, nil
	}
	base := 0
	for prefix, first := range map[string]int{"RTMIN": realTimeMin, "RTMAX": realTimeMax} {
		if strings.HasPrefix(name, prefix) {
			base, name = first, cmp.Or(name[len(prefix):], "0")
		}
	}
	offset, err := strconv.Atoi(name)
	if err != nil || base+offset < 1 || base+offset > realTimeMax {
		return 0, fmt.Errorf("docker: unknown stop signal %q", text)
	}
	return syscall.Signal(base + offset), nil
}
