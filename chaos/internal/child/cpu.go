package child

import (
	"bytes"
	"io/fs"
	"path"
	"strconv"
	"strings"
	"time"
)

// TreeCPU returns the CPU time that a process and its descendants have used so far. getrusage(2) would lack those that still run. The
// result is zero on a system without /proc.
func TreeCPU(proc fs.FS, pid int) (used time.Duration) {
	// These are the fields of proc_pid_stat(5) after the name. USER_HZ is 100 on amd64 and arm64.
	const ppid, utime, cstime = 1, 11, 14
	const tick = 10 * time.Millisecond

	children := map[string][]string{}
	ticks := map[string]int{}
	ids, _ := fs.Glob(proc, "[0-9]*") // with /stat, Glob would list the folder of each process
	for _, id := range ids {
		text, _ := fs.ReadFile(proc, path.Join(id, "stat")) // the process may have ended
		fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
		if len(fields) <= cstime {
			continue
		}

		children[fields[ppid]] = append(children[fields[ppid]], id)
		for _, field := range fields[utime : cstime+1] {
			n, _ := strconv.Atoi(field)
			ticks[id] += n
		}
	}

	for tree := []string{strconv.Itoa(pid)}; len(tree) > 0; tree = tree[1:] {
		used += time.Duration(ticks[tree[0]]) * tick
		tree = append(tree, children[tree[0]]...)
	}
	return used
}
