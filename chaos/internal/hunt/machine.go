package hunt

import (
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/verdict"
)

// waitersMax is the number of threads for each core above which a machine is overloaded. A node then waits for a core about as long as
// a client waits for an answer.
const waitersMax = 5

// Overloaded reports whether this machine has had too much work in the last minute, according to /proc/loadavg of Linux; see proc(5).
func Overloaded() bool {
	text, _ := os.ReadFile("/proc/loadavg") // other systems count as not overloaded
	first, _, _ := strings.Cut(string(text), " ")
	load, _ := strconv.ParseFloat(first, 64)
	return load > float64(waitersMax*runtime.NumCPU())
}

// restartTimes measures how long the backend needs to end nodes and to start them again. A process needs milliseconds, and a container seconds.
type restartTimes struct {
	total time.Duration
	count int
}

func (r *restartTimes) add(run verdict.Result) {
	for _, f := range run.Faults {
		if f.Fault.Kind.Type().Impact.Nodes == fault.Ended && f.Evidence.Outcome == fault.Verified {
			r.total, r.count = r.total+f.InForce-f.From+f.HealedAt-f.To, r.count+1
		}
	}
}

func (r restartTimes) mean() time.Duration { return r.total / time.Duration(r.count) }
