//go:build linux && amd64

// Package procfs decides what programs read in /proc. The real files tell about the real machine, and differ from run to run.
package procfs

import (
	"encoding/binary"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// The machine that programs see, in bytes.
const Memory, FreeMemory = 4 << 30, 3 << 30

// View is what the supervisor knows about the reader and its service.
type View struct {
	Cores        int
	Uptime, Boot int64 // nanoseconds; Boot since 1970
	UID, GID     uint32
	BootID       [16]byte
	Library      uint64 // the address of the vDSO
	Random       func() [16]byte
	Sockets      func(udp bool) string
	Real         func() string // the content of the real file
}

var (
	ofProcess  = regexp.MustCompile(`^\d+/(task/\d+/)?`)
	mapsFile   = regexp.MustCompile(` [0-9a-f]+:[0-9a-f]+ \d+ +`)
	statusLine = regexp.MustCompile(`(?m)^(Name|Umask|Tgid|Pid|PPid|FDSize|NS[a-z]+|Threads|Sig[BIC]..|Cap...):.*\n`)
	// These settings are the same in each run on a machine.
	steady = regexp.MustCompile(`^(sys/(vm|net|user)/.*|sys/kernel/[^/]*|sys/fs/(.*max.*|nr_open)|sys/crypto/.*|filesystems|version|` +
		`net/(route|if_inet6|ipv6_route|dev)|\*/(cmdline|environ|limits|comm|uid_map|gid_map|coredump_filter|oom_score_adj|children))$`)
)

var constant = map[string]string{
	"loadavg":        "0.00 0.00 0.00 1/1 1\n",
	"swaps":          "Filename\tType\tSize\tUsed\tPriority\n",
	"cgroups":        "#subsys_name\thierarchy\tnum_cgroups\tenabled\n",
	"diskstats":      "",
	"net/tcp6":       "",
	"net/udp6":       "",
	"*/cgroup":       "0::/\n",
	"*/statm":        "25000 2500 1 1 0 1 0\n",
	"*/smaps":        "",
	"*/io":           "rchar: 0\nwchar: 0\nsyscr: 0\nsyscw: 0\nread_bytes: 0\nwrite_bytes: 0\ncancelled_write_bytes: 0\n",
	"*/mounts":       "overlay / overlay rw 0 0\nproc /proc proc ro 0 0\ntmpfs /dev/shm tmpfs rw 0 0\n",
	"*/mountinfo":    "1 1 0:1 / / rw - overlay overlay rw\n2 1 0:2 / /proc ro - proc proc ro\n3 1 0:3 / /dev/shm rw - tmpfs tmpfs rw\n",
	"sys/fs/file-nr": "1024\t0\t1048576\n",
	"meminfo": fmt.Sprintf("MemTotal: %d kB\nMemFree: %d kB\nMemAvailable: %[2]d kB\nBuffers: 0 kB\nCached: 0 kB\nSwapCached: 0 kB\n"+
		"Active: 0 kB\nInactive: 0 kB\nSwapTotal: 0 kB\nSwapFree: 0 kB\nShmem: 0 kB\nHugepagesize: 2048 kB\n", Memory>>10, FreeMemory>>10),
}

// Name returns the name of a file below /proc, with a star for a process or a thread.
func Name(path string) string {
	name := ofProcess.ReplaceAllString(strings.TrimPrefix(path, "/proc/"), "*/")
	if strings.HasPrefix(name, "*/net/") {
		return name[len("*/"):]
	}
	return name
}

// IsSteady reports whether programs may read the real file with this Name.
func IsSteady(name string) bool { return steady.MatchString(name) }

// IsLabel reports whether the file with this Name belongs to a security module. Without one, a read fails with EINVAL (the default of
// getprocattr in linux/lsm_hook_defs.h). libselinux takes an empty file for a null pointer, at which ss crashes.
func IsLabel(name string) bool { return strings.HasPrefix(name, "*/attr/") }

// Text returns the content of the file with this Name, in the format of proc(5).
func (v View) Text(name string) (text string, known bool) {
	switch name {
	case "sys/kernel/random/uuid":
		return uuid(v.Random()), true
	case "sys/kernel/random/boot_id":
		return uuid(v.BootID), true
	case "net/tcp", "net/udp":
		return v.Sockets(name == "net/udp"), true
	case "uptime":
		return fmt.Sprintf("%.2f %.2[1]f\n", float64(v.Uptime)/1e9), true
	case "stat":
		text = fmt.Sprintf("cpu  0 0 0 %d 0 0 0 0 0 0\n", v.Uptime/1e7*int64(v.Cores))
		for core := range v.Cores {
			text += fmt.Sprintf("cpu%d 0 0 0 %d 0 0 0 0 0 0\n", core, v.Uptime/1e7)
		}
		return text + fmt.Sprintf("ctxt 0\nbtime %d\nprocesses 1\nprocs_running 1\nprocs_blocked 0\n", v.Boot/1e9), true
	case "cpuinfo":
		for core := range v.Cores {
			text += fmt.Sprintf("processor\t: %d\nmodel name\t: virtual\ncpu MHz\t\t: 2000.000\nphysical id\t: 0\ncore id\t\t: %[1]d\n"+
				"cpu cores\t: %d\nflags\t\t: fpu sse sse2\n\n", core, v.Cores)
		}
		return text, true
	case "*/maps":
		return mapsFile.ReplaceAllString(v.Real(), " 00:00 0 "), true
	case "*/auxv":
		return v.auxiliaryVector(), true
	case "*/status":
		return v.status(), true
	case "*/stat":
		return stat(v.Real()), true
	}
	text, known = constant[name]
	return text, known
}

func uuid(b [16]byte) string {
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80 // version 4 of RFC 9562
	return fmt.Sprintf("%x-%x-%x-%x-%x\n", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

// auxiliaryVector hides the real vDSO, in which a program would find the real clock.
func (v View) auxiliaryVector() string {
	const library, entrySize = 33, 16 // AT_SYSINFO_EHDR in getauxval(3)
	vector := []byte(v.Real())
	for entry := range slices.Chunk(vector, entrySize) {
		if binary.NativeEndian.Uint64(entry) == library {
			binary.NativeEndian.PutUint64(entry[8:], v.Library)
		}
	}
	return string(vector)
}

func (v View) status() string {
	text, state := v.Real(), "S (sleeping)"
	if strings.Contains(text, "\nState:\tZ") {
		state = "Z (zombie)"
	}
	const format = "State:\t%s\nTracerPid:\t0\nUid:\t%d\t%[2]d\t%[2]d\t%[2]d\nGid:\t%d\t%[3]d\t%[3]d\t%[3]d\n" +
		"VmSize:\t100000 kB\nVmRSS:\t10000 kB\n"
	return strings.Join(statusLine.FindAllString(text, -1), "") + fmt.Sprintf(format, state, v.UID, v.GID)
}

// stat keeps the fields that repeat. Their numbers are those of proc_pid_stat(5).
func stat(text string) string {
	const state, session, threads, started, size, resident, stack = 3, 6, 20, 22, 23, 24, 28
	end := strings.LastIndex(text, ") ")
	if end < 0 {
		return ""
	}
	fields := strings.Fields(text[end+2:])
	for i := range fields {
		switch number := i + state; {
		case number == state && fields[i] != "Z":
			fields[i] = "S"
		case number <= session || number == threads || number == stack:
		case number == started:
			fields[i] = "1"
		case number == size:
			fields[i] = "102400000"
		case number == resident:
			fields[i] = "2500"
		default:
			fields[i] = "0"
		}
	}
	return text[:end+2] + strings.Join(fields, " ") + "\n"
}
