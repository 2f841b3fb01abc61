// Package promise lists the guarantees that a system can make about faults, such as durability after a power cut. The flags --promised
// and --not-promised both take their names from this table.
//
//	promise.ExtrasFor(fault.Fault{Kind: fault.OneWay}) // ["asymmetric-partitions"]
//
// Most guarantees are assumed until the user opts out. An extra guarantee goes beyond plain Raft, such as availability during a partial
// partition, and isn't assumed. Start with [All].
package promise

import (
	"fmt"
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/internal/text/suggest"
)

// Promise is a guarantee that a system survives a class of faults, or stays available under them.
type Promise struct {
	Name string
	// Extra means that plain Raft need not serve under these faults. All other promises hold until the user takes them back.
	Extra bool
	// ByName means that a failure under these faults is only a warning, unless --promised names this guarantee explicitly. `--promised all`
	// doesn't include it, because that only covers availability.
	ByName bool
	// Covers reports whether a fault belongs to the promise, in a cluster of this size.
	Covers func(f fault.Fault, nodes int) bool
}

// The code asks for these promises by name.
const (
	Restarts         = "restarts"
	MajorityRestarts = "majority-restarts"
	Availability     = "availability" // a majority of the nodes serves clients in time; it covers no fault

	PartialPartitions    = "partial-partitions"
	AsymmetricPartitions = "asymmetric-partitions"
	FastClocks           = "fast-clocks"
	BadDisks             = "bad-disks"
	RemovedNodes         = "removed-nodes"

	PosixDisks = "posix-disks" // the store fsyncs a directory before it relies on a name in it
)

// All is the table.
var All = []Promise{
	{Name: "durability", Covers: ofKind(fault.PowerCut, fault.PowerOff)},
	{Name: Restarts, Covers: func(f fault.Fault, _ int) bool { return IsRestart(f) }},
	{Name: MajorityRestarts, Covers: restartsMajority},
	{Name: "damaged-files", Covers: harmsDisk(fault.DamagedFiles)},
	{Name: "disk-errors", Covers: harmsDisk(fault.IOErrors, fault.NoSpace)},
	{Name: "clocks", Covers: ofKind(fault.ClockJump, fault.ClockRate, fault.ClockSkew)},
	{Name: Availability, Covers: ofKind()},

	{Name: PartialPartitions, Extra: true, Covers: isPartial},
	{Name: AsymmetricPartitions, Extra: true, Covers: ofKind(fault.OneWay)},
	{Name: FastClocks, Extra: true, Covers: func(f fault.Fault, _ int) bool { return f.Kind.Type().Impact.Timers }},
	{Name: BadDisks, Extra: true, Covers: stopsWrites},
	{Name: RemovedNodes, Extra: true, Covers: func(f fault.Fault, _ int) bool { return f.Kind.Type().Impact.Nodes == fault.Removed }},

	{Name: PosixDisks, ByName: true, Covers: func(f fault.Fault, _ int) bool { return NeedsPosixDisk(f) }},
}

func ofKind(kinds ...fault.Kind) func(fault.Fault, int) bool {
	return func(f fault.Fault, _ int) bool { return slices.Contains(kinds, f.Kind) }
}

func harmsDisk(harms ...fault.DiskHarm) func(fault.Fault, int) bool {
	return func(f fault.Fault, _ int) bool { return slices.Contains(harms, f.Kind.DiskHarm()) }
}

// NeedsPosixDisk reports whether a power cut asks for a disk that keeps no name without an fsync of its directory.
func NeedsPosixDisk(f fault.Fault) bool {
	return f.Kind == fault.PowerCut && f.Params["names"] == fault.PosixNames
}

// IsRestart reports whether a node may lose its memory.
func IsRestart(f fault.Fault) bool {
	impact := f.Kind.Type().Impact
	return impact.Nodes == fault.Ended || impact.Nodes == fault.Restarting || impact.Later
}

func restartsMajority(f fault.Fault, nodes int) bool {
	oneByOne := f.Kind == fault.Rolling || f.Kind == fault.Upgrade
	hitsMany := slices.Contains([]fault.Target{fault.All, fault.Majority, fault.Half}, f.Target)
	return IsRestart(f) && (nodes <= 2 || hitsMany && !oneByOne)
}

func isPartial(f fault.Fault, _ int) bool {
	return f.Kind == fault.Bridge || f.Kind == fault.Ring || f.Kind == fault.Partition && f.Params["from"] != ""
}

func stopsWrites(f fault.Fault, _ int) bool {
	return f.Kind.Type().Impact.Nodes == fault.Blocked || f.Kind.DiskHarm().StopsWrites()
}

// Names returns the names of all guarantees.
func Names() (names []string) {
	for _, p := range All {
		names = append(names, p.Name)
	}
	return names
}

// Check returns an error unless the word names a guarantee or a fault type, or is one of `others`.
func Check(word string, others ...string) error {
	known := slices.Concat(Names(), humanize.Strings(fault.Kinds()), others)
	_, isType := fault.KindOf(word)
	if isType || slices.Contains(known, word) {
		return nil
	}
	return fmt.Errorf("%q is not a guarantee; %s", word, suggest.Hint(word, known, "use "+humanize.List(Names())+", or a fault type"))
}

// ExtrasFor returns the extra promises that cover a fault.
func ExtrasFor(f fault.Fault) (names []string) {
	for _, p := range All {
		if p.Extra && p.Covers(f, 0) {
			names = append(names, p.Name)
		}
	}
	return names
}

// extraOf maps a guarantee to survive some faults to the extra guarantee to stay available under them.
var extraOf = map[string]string{"disk-errors": BadDisks, "clocks": FastClocks}

// ExtrasNamed returns the extra promises that a word of --promised makes. It has none if each system must serve under its faults.
func ExtrasNamed(word string) (names []string) {
	if kind := fault.Kind(word); slices.Contains(fault.Kinds(), kind) {
		return ExtrasFor(fault.Fault{Kind: kind})
	}

	for _, p := range All {
		if p.Extra && (word == "all" || word == p.Name || extraOf[word] == p.Name) {
			names = append(names, p.Name)
		}
	}
	return names
}
