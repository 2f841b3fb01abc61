//go:build linux && amd64

package procfs

import (
	"fmt"
	"strings"
)

// This file describes the machine: an idle one, without swap.

// The machine that programs see, in bytes.
const Memory, FreeMemory = 4 << 30, 3 << 30

func (v View) uptime() string { return fmt.Sprintf("%.2f %.2[1]f\n", float64(v.Uptime)/1e9) }

// activity is proc_stat(5).
func (v View) activity() string {
	ticks := v.Uptime / 1e7

	var text strings.Builder
	fmt.Fprintf(&text, "cpu  0 0 0 %d 0 0 0 0 0 0\n", ticks*int64(v.Cores))
	for core := range v.Cores {
		fmt.Fprintf(&text, "cpu%d 0 0 0 %d 0 0 0 0 0 0\n", core, ticks)
	}
	fmt.Fprintf(&text, "intr 0 0\nctxt 0\nbtime %d\nprocesses 1\nprocs_running 1\nprocs_blocked 0\n", v.Boot/1e9)
	text.WriteString("softirq 0 0 0 0 0 0 0 0 0 0 0\n")
	return text.String()
}

// processors follows show_cpuinfo in arch/x86/kernel/cpu/proc.c, which writes "unknown" for a vendor that it lacks.
func (v View) processors() string {
	const format = "processor\t: %d\nvendor_id\t: unknown\ncpu family\t: 6\nmodel\t\t: 0\nmodel name\t: virtual\nstepping\t: 0\n" +
		"cpu MHz\t\t: 2000.000\ncache size\t: 1024 KB\nphysical id\t: 0\nsiblings\t: %d\ncore id\t\t: %[1]d\ncpu cores\t: %d\n" +
		"flags\t\t: fpu sse sse2 lm\nbogomips\t: 4000.00\n\n"

	var text strings.Builder
	for core := range v.Cores {
		fmt.Fprintf(&text, format, core, v.Cores)
	}
	return text.String()
}

// memory is proc_meminfo(5).
func (View) memory() string {
	var text strings.Builder
	add := func(bytes int64, names ...string) {
		for _, name := range names {
			text.WriteString(sizeLine(name, bytes>>10))
		}
	}

	const used = Memory - FreeMemory
	add(Memory, "MemTotal")
	add(FreeMemory, "MemFree", "MemAvailable")
	add(0, "Buffers", "Cached", "SwapCached")
	add(used, "Active")
	add(0, "Inactive")
	add(used, "Active(anon)")
	add(0, "Inactive(anon)", "Active(file)", "Inactive(file)", "Unevictable", "Mlocked", "SwapTotal", "SwapFree", "Dirty", "Writeback")
	add(used, "AnonPages")
	add(0, "Mapped", "Shmem", "Slab", "SReclaimable", "SUnreclaim", "KernelStack", "PageTables")
	add(Memory/2, "CommitLimit")
	add(used, "Committed_AS")
	for _, name := range []string{"Total", "Free", "Rsvd", "Surp"} {
		fmt.Fprintf(&text, "%-16s%8d\n", "HugePages_"+name+":", 0)
	}
	add(2<<20, "Hugepagesize")
	return text.String()
}

// sizeLine has the columns of meminfo and smaps.
func sizeLine(name string, kibibytes int64) string {
	return fmt.Sprintf("%-16s%8d kB\n", name+":", kibibytes)
}

// paging is proc_vmstat(5), with the counters that procps, psutil and node_exporter look for.
func (View) paging() string {
	const rest = "nr_dirty 0\nnr_writeback 0\npgpgin 0\npgpgout 0\npswpin 0\npswpout 0\npgfault 0\npgmajfault 0\noom_kill 0\n"
	return fmt.Sprintf("nr_free_pages %d\n", FreeMemory/4096) + rest
}

func uuid(b [16]byte) string {
	b[6] = b[6]&0x0f | 0x40 // version 4 of RFC 9562
	b[8] = b[8]&0x3f | 0x80 // its variant
	return fmt.Sprintf("%x-%x-%x-%x-%x\n", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}
