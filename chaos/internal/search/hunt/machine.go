package hunt

import (
	"bytes"
	"io/fs"
	"os"
	"runtime"
	"strconv"
	"strings"
)

// waitersMax is the number of threads for each core above which a machine is overloaded. A node then waits for a core about as long as
// a client waits for an answer.
const waitersMax = 5

// Overloaded reports whether this machine has had too much work in the last minute, according to /proc/loadavg of Linux; see proc(5).
func Overloaded() bool {
	text, _ := os.ReadFile("/proc/loadavg") // other systems count as not overloaded
	first, _, _ := strings.Cut(string(text), " ")
	load, _ := strconv.ParseFloat(first, 64)

	most := float64(waitersMax * runtime.NumCPU())
	return load > most && load-float64(yielding(os.DirFS("/proc"))) > most
}

// yielding returns the number of threads that count for the load, but leave their core to the lab, such as those of a build under `nice`.
// The fields of a thread are in proc_pid_stat(5), and sched(7) has the factor 1.25 for each step of niceness.
func yielding(proc fs.FS) (threads int) {
	const steps = 10 // such a thread gets a ninth of the time of ours
	read := func(path string) (state string, nice int) {
		text, _ := fs.ReadFile(proc, path) // the thread may have ended
		fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
		if len(fields) < 17 {
			return "", 0
		}
		nice, _ = strconv.Atoi(fields[16])
		return fields[0], nice
	}

	if groups, _ := fs.ReadFile(proc, "sys/kernel/sched_autogroup_enabled"); bytes.HasPrefix(groups, []byte("1")) {
		return 0 // niceness counts only among the threads of one session
	}

	_, own := read("self/stat")
	paths, _ := fs.Glob(proc, "[0-9]*/task/*/stat")
	for _, path := range paths {
		if state, nice := read(path); state == "R" && nice >= own+steps {
			threads++
		}
	}
	return threads
}
