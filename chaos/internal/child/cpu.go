package child

import (
	"bytes"
	"io/fs"
	"path"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// These are the fields of proc_pid_stat(5) after the name. USER_HZ is 100 on amd64 and arm64.
const (
	ppid, utime, cstime = 1, 11, 14
	tick                = 10 * time.Millisecond
)

// TreeCPU returns the CPU time that a process and its descendants have used so far. getrusage(2) would lack those that still run. The
// result is zero on a system without /proc.
func TreeCPU(proc fs.FS, pid int) (used time.Duration) {
	root := strconv.Itoa(pid)
	childrenOf := func(id string) []string { return listedChildren(proc, id) }
	if _, err := fs.Stat(proc, path.Join(root, "task", root, "children")); err != nil {
		all := childrenOfAll(proc)
		childrenOf = func(id string) []string { return all[id] }
	}

	for tree := []string{root}; len(tree) > 0; tree = tree[1:] {
		for _, field := range statOf(proc, tree[0])[utime : cstime+1] {
			ticks, _ := strconv.Atoi(field)
			used += time.Duration(ticks) * tick
		}
		tree = append(tree, childrenOf(tree[0])...)
	}
	return used
}

// listedChildren needs a kernel with CONFIG_PROC_CHILDREN: see proc_tid_children(5).
func listedChildren(proc fs.FS, id string) (children []string) {
	threads, _ := fs.ReadDir(proc, path.Join(id, "task")) // the process may have ended
	for _, thread := range threads {
		text, _ := fs.ReadFile(proc, path.Join(id, "task", thread.Name(), "children"))
		children = append(children, strings.Fields(string(text))...)
	}
	return children
}

// childrenOfAll reads the state of each process of the machine.
func childrenOfAll(proc fs.FS) map[string][]string {
	children := map[string][]string{}
	ids, _ := fs.Glob(proc, "[0-9]*") // with /stat, Glob would list the folder of each process
	for _, id := range ids {
		parent := statOf(proc, id)[ppid]
		children[parent] = append(children[parent], id)
	}
	return children
}

// statOf returns empty fields for a process that has ended.
func statOf(proc fs.FS, id string) []string {
	text, _ := fs.ReadFile(proc, path.Join(id, "stat"))
	fields := make([]string, cstime+1)
	copy(fields, strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:])))
	return fields
}

// ownCPU returns the CPU time of this process and of its children that have ended.
func ownCPU() (used time.Duration) {
	for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
		var usage syscall.Rusage
		_ = syscall.Getrusage(who, &usage) // fails only for invalid arguments
		used += time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	return used
}
