//go:build linux && amd64

// Package procfs decides what programs read in /proc. The real files tell about the real machine, and differ from run to run.
//
// A file is steady, so that programs read the real one, or this package writes it in the format of proc(5). All others are missing. None is
// empty unless it can be on Linux: programs expect that a file may be missing, but crash at a content that no kernel writes.
package procfs

import (
	"regexp"
	"strings"

	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
)

// View is what the supervisor knows about the reader and its service.
type View struct {
	Cores        int
	Uptime, Boot int64 // nanoseconds; Boot since 1970
	UID, GID     uint32
	Groups       []uint32
	Mounts       []protocol.Mount
	BootID       [16]byte
	Library      uint64 // the address of the vDSO
	Random       func() [16]byte
	Sockets      func(udp bool) string
	Real         func() string // the content of the real file
}

var (
	ofProcess    = regexp.MustCompile(`^\d+/(task/\d+/)?`)
	ofDescriptor = regexp.MustCompile(`/fdinfo/\d+$`)

	// These files are the same in each run on a machine. The network namespace of a service carries no packet, so its counters stay zero.
	steady = regexp.MustCompile(`^(` +
		`sys/(vm|net|user|crypto)/.*|sys/kernel/[^/]*|sys/kernel/random/(poolsize|.*_secs|.*_threshold)|` +
		`sys/fs/(.*max.*|nr_open|protected_.*|overflow.id|suid_dumpable)|filesystems|version|` +
		`net/(route|fib_trie|arp|if_inet6|ipv6_route|dev|snmp6?|netstat|sockstat6|raw6?|packet)|` +
		`\*/(cmdline|environ|limits|comm|uid_map|gid_map|setgroups|coredump_filter|oom_adj|oom_score_adj|children|mem)` +
		`)$`)
)

// written has the files that this package writes, by their Name.
var written = map[string]func(View) string{
	"cgroups":                         fixed("#subsys_name\thierarchy\tnum_cgroups\tenabled\n"),
	"cmdline":                         fixed("root=/dev/vda ro\n"),
	"cpuinfo":                         View.processors,
	"diskstats":                       fixed(""), // the machine lists no block device
	"loadavg":                         fixed("0.00 0.00 0.00 1/1 1\n"),
	"meminfo":                         View.memory,
	"partitions":                      fixed("major minor  #blocks  name\n\n"),
	"pressure/cpu":                    fixed(noPressure),
	"pressure/io":                     fixed(noPressure),
	"pressure/memory":                 fixed(noPressure),
	"stat":                            View.activity,
	"swaps":                           fixed("Filename\t\t\t\tType\t\tSize\t\tUsed\t\tPriority\n"),
	"uptime":                          View.uptime,
	"vmstat":                          View.paging,
	"sys/fs/file-nr":                  fixed("1024\t0\t1048576\n"),
	"sys/kernel/random/boot_id":       func(v View) string { return uuid(v.BootID) },
	"sys/kernel/random/entropy_avail": fixed("256\n"),
	"sys/kernel/random/uuid":          func(v View) string { return uuid(v.Random()) },

	"net/sockstat":     fixed(noSockets),
	"net/softnet_stat": func(v View) string { return strings.Repeat(strings.Repeat("00000000 ", 10)+"00000000\n", v.Cores) },
	"net/tcp":          func(v View) string { return v.Sockets(false) },
	"net/udp":          func(v View) string { return v.Sockets(true) },
	"net/tcp6":         fixed(socketColumns6 + "\n"),
	"net/udp6":         fixed(socketColumns6 + " ref pointer drops\n"),

	"*/auxv":         View.auxiliaryVector,
	"*/cgroup":       fixed("0::/\n"),
	"*/cpuset":       fixed("/\n"),
	"*/fdinfo/*":     View.descriptor,
	"*/io":           fixed("rchar: 0\nwchar: 0\nsyscr: 0\nsyscw: 0\nread_bytes: 0\nwrite_bytes: 0\ncancelled_write_bytes: 0\n"),
	"*/loginuid":     fixed(notSet),
	"*/maps":         func(v View) string { return withoutInodes(v.Real()) },
	"*/mountinfo":    View.mountInfo,
	"*/mounts":       View.mountTable,
	"*/oom_score":    fixed("0\n"),
	"*/schedstat":    fixed("0 0 0\n"),
	"*/sessionid":    fixed(notSet),
	"*/smaps":        View.mappings,
	"*/smaps_rollup": View.mappings,
	"*/stat":         func(v View) string { return stat(v.Real()) },
	"*/statm":        fixed("25000 2500 1 1 0 1 0\n"),
	"*/status":       View.status,
	"*/wchan":        fixed("0"),
}

const (
	noPressure     = "some avg10=0.00 avg60=0.00 avg300=0.00 total=0\nfull avg10=0.00 avg60=0.00 avg300=0.00 total=0\n"
	noSockets      = "sockets: used 0\nTCP: inuse 0 orphan 0 tw 0 alloc 0 mem 0\nUDP: inuse 0 mem 0\nRAW: inuse 0\nFRAG: inuse 0 memory 0\n"
	notSet         = "4294967295" // AUDIT_UID_UNSET and AUDIT_SID_UNSET
	socketColumns6 = "  sl  local_address                         remote_address                        " +
		"st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode"
)

func fixed(text string) func(View) string { return func(View) string { return text } }

// Name returns the name of a file below /proc, with a star for a process, a thread or a descriptor.
func Name(path string) string {
	name := ofProcess.ReplaceAllString(strings.TrimPrefix(path, "/proc/"), "*/")
	if strings.HasPrefix(name, "*/net/") {
		return name[len("*/"):]
	}
	return ofDescriptor.ReplaceAllString(name, "/fdinfo/*")
}

// IsSteady reports whether programs may read the real file with this Name.
func IsSteady(name string) bool { return steady.MatchString(name) }

// IsLabel reports whether the file with this Name belongs to a security module. Without one, a read fails with EINVAL (the default of
// getprocattr in linux/lsm_hook_defs.h). libselinux takes an empty file for a null pointer, at which ss crashes.
func IsLabel(name string) bool { return strings.HasPrefix(name, "*/attr/") }

// IsMissing reports whether programs must not find the regular file with this Name.
func IsMissing(name string) bool { return written[name] == nil && !IsSteady(name) && !IsLabel(name) }

// Text returns the content of the file with this Name, which is neither steady, nor a label, nor missing.
func (v View) Text(name string) string { return written[name](v) }
