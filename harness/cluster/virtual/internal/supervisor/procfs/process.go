//go:build linux && amd64

package procfs

import (
	"encoding/binary"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file describes a process. It keeps those parts of the real files that repeat.

// The memory of each process, in KiB.
const virtualSize, residentSize = 100_000, 10_000

var (
	mapsFile    = regexp.MustCompile(` [0-9a-f]+:[0-9a-f]+ \d+ +`)
	mapsLine    = regexp.MustCompile(`(?m)^([0-9a-f]+)-([0-9a-f]+) .*\n`)
	steadyField = regexp.MustCompile(`^(Name|Umask|Tgid|Pid|PPid|FDSize|NS[a-z]+|Threads|Sig[BIC]..|Cap...|NoNewPrivs|Seccomp)$`)
	placeLine   = regexp.MustCompile(`(?m)^(pos|flags):.*\n`)
)

func withoutInodes(maps string) string { return mapsFile.ReplaceAllString(maps, " 00:00 0 ") }

// mappings is proc_pid_smaps(5), and also its sum. The resident memory lies in the first mappings.
func (v View) mappings() string {
	var text strings.Builder
	left := int64(residentSize)
	for _, line := range mapsLine.FindAllStringSubmatch(withoutInodes(v.Real()), -1) {
		begin, _ := strconv.ParseUint(line[1], 16, 64) // the pattern has checked both
		end, _ := strconv.ParseUint(line[2], 16, 64)
		size := int64((end - begin) >> 10)
		resident := min(size, left)
		left -= resident

		text.WriteString(line[0])
		if !strings.HasSuffix(line[0], "[rollup]\n") {
			text.WriteString(sizeLine("Size", size) + sizeLine("KernelPageSize", 4) + sizeLine("MMUPageSize", 4))
		}
		text.WriteString(sizeLine("Rss", resident) + sizeLine("Pss", resident))
		text.WriteString(sizeLine("Shared_Clean", 0) + sizeLine("Shared_Dirty", 0) + sizeLine("Private_Clean", 0))
		text.WriteString(sizeLine("Private_Dirty", resident) + sizeLine("Referenced", resident) + sizeLine("Anonymous", resident))
		text.WriteString(sizeLine("AnonHugePages", 0) + sizeLine("Swap", 0) + sizeLine("Locked", 0))
	}
	return text.String()
}

// descriptor is proc_pid_fdinfo(5).
func (v View) descriptor() string {
	return strings.Join(placeLine.FindAllString(v.Real(), -1), "") + "mnt_id:\t1\n"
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

// status is proc_pid_status(5). Its lines keep the order of the real file, on which some parsers rely.
func (v View) status() string {
	invented := map[string]string{
		"State":             "S (sleeping)",
		"Uid":               fmt.Sprintf("%d\t%[1]d\t%[1]d\t%[1]d", v.UID),
		"Gid":               fmt.Sprintf("%d\t%[1]d\t%[1]d\t%[1]d", v.GID),
		"Groups":            strings.Trim(fmt.Sprint(v.Groups), "[]") + " ",
		"SigQ":              "0/16384",
		"Cpus_allowed":      fmt.Sprintf("%x", 1<<v.Cores-1),
		"Cpus_allowed_list": fmt.Sprintf("0-%d", v.Cores-1),
	}
	set := func(value string, fields ...string) {
		for _, field := range fields {
			invented[field] = value
		}
	}
	set("0", "Ngid", "TracerPid", "Mems_allowed_list", "voluntary_ctxt_switches", "nonvoluntary_ctxt_switches")
	set("0000000000000000", "SigPnd", "ShdPnd")
	set(fmt.Sprintf("%8d kB", virtualSize), "VmPeak", "VmSize")
	set(fmt.Sprintf("%8d kB", residentSize), "VmHWM", "VmRSS", "RssAnon", "VmData")
	set("       0 kB", "VmLck", "VmPin", "RssFile", "RssShmem", "VmStk", "VmExe", "VmLib", "VmPTE", "VmSwap")

	var text strings.Builder
	for line := range strings.Lines(v.Real()) {
		field, _, _ := strings.Cut(line, ":")
		switch {
		case steadyField.MatchString(field), strings.HasPrefix(line, "State:\tZ"):
			text.WriteString(line)
		case invented[field] != "":
			fmt.Fprintf(&text, "%s:\t%s\n", field, invented[field])
		}
	}
	return text.String()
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
