package overload

import (
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"math"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"
)

// waitersMax is the number of threads for each core above which a machine is overloaded. A node then waits for a core about as long as
// a client waits for an answer.
const waitersMax = 5

// machine reads the files of Linux. On another system they are missing, which means no load and no quota.
type machine struct {
	root  fs.FS
	cores int
}

func thisMachine() machine { return machine{os.DirFS("/"), runtime.NumCPU()} }

// number returns one field of a file, or zero if that is no number.
func (m machine) number(path string, field int) float64 {
	text, _ := fs.ReadFile(m.root, path)
	fields := strings.Fields(string(text))
	if field >= len(fields) {
		return 0
	}
	number, _ := strconv.ParseFloat(fields[field], 64)
	return number
}

// load returns the load average of the last minute; see proc_loadavg(5).
func (m machine) load() float64 { return m.number("proc/loadavg", 0) }

// runnable returns the number of other threads that run or wait for a core at this moment.
func (m machine) runnable() float64 {
	text, _ := fs.ReadFile(m.root, "proc/loadavg")
	var average float64
	var threads int
	fmt.Sscanf(string(text), "%f %f %f %d/", &average, &average, &average, &threads)
	return float64(max(0, threads-1))
}

func (m machine) loadMax() float64 { return float64(waitersMax * m.cores) }

func (m machine) sign() Sign {
	s := Sign{At: time.Now()}
	proc, _ := fs.Sub(m.root, "proc") // the path is valid
	load := m.load()
	if load > m.loadMax() && load-float64(yielding(proc)) > m.loadMax() {
		s.Load = load
		s.Cores = m.cores
	}
	return s
}

// runsPerCore is more than one, because a run in real time mostly waits for elections and timeouts.
const runsPerCore = 1.5

// Bears returns the number of runs in real time that this machine can execute at once, beside its other work.
func Bears() int { return thisMachine().bears() }

func (m machine) bears() int {
	cores := float64(m.cores)

	// The quota of a container, with cgroup v2 or v1. Without one, the files have "max" or -1.
	quota := cmp.Or(m.number("sys/fs/cgroup/cpu.max", 0), m.number("sys/fs/cgroup/cpu/cpu.cfs_quota_us", 0))
	period := cmp.Or(m.number("sys/fs/cgroup/cpu.max", 1), m.number("sys/fs/cgroup/cpu/cpu.cfs_period_us", 0))
	if quota > 0 && period > 0 {
		cores = min(cores, quota/period)
	}

	// The average still counts work that has ended, such as the build before this command.
	free := 1 - min(m.load(), m.runnable())/m.loadMax()
	return max(1, int(math.Ceil(runsPerCore*cores*free)))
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
