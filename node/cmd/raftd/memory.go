package main

import (
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"strconv"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"raftlab/node"
	"raftlab/node/internal/kv"
)

const (
	// heapShare is the part of the memory for the Go heap. The rest is for the program, sockets and the page cache.
	heapShare = 0.8
	memoryMin = 64 << 20
)

// memorySize is the value of --memory, in bytes.
type memorySize int64

var sizeForm = regexp.MustCompile(`^([0-9]{1,6})([MG])(i?)B?$`)

func (m *memorySize) String() string { return strconv.FormatInt(int64(*m), 10) }

func (m *memorySize) Set(text string) error {
	parts := sizeForm.FindStringSubmatch(text)
	if parts == nil {
		return fmt.Errorf("%q is not a size", text)
	}
	n, _ := strconv.ParseInt(parts[1], 10, 64) // sizeForm allows only numbers that fit
	n *= map[string]int64{"M": 1e6, "G": 1e9, "Mi": 1 << 20, "Gi": 1 << 30}[parts[2]+parts[3]]
	if n < memoryMin {
		return fmt.Errorf("%q is too small", text)
	}
	*m = memorySize(n)
	return nil
}

// limitHeap tells the Go runtime its limit and returns it, or 0 if the memory is unknown. The limit comes from --memory, else from
// GOMEMLIMIT, else from the control group or the machine, whichever has less.
func limitHeap(flag memorySize, logger *slog.Logger) int64 {
	var err error
	if flag > 0 {
		debug.SetMemoryLimit(int64(float64(flag) * heapShare))
	} else {
		_, err = memlimit.Set(memlimit.WithRatio(heapShare), memlimit.WithProvider(smallerOf(memlimit.FromCgroup, memlimit.FromSystem)))
	}
	heap := debug.SetMemoryLimit(-1)
	if heap == math.MaxInt64 {
		logger.Warn("cannot determine the memory limit, so data can grow until the node is killed; set --memory", "error", err)
		return 0
	}
	return heap
}

// smallerOf returns the smaller of the limits that are known. Docker accepts a limit above the memory of the machine.
func smallerOf(group, machine memlimit.Provider) memlimit.Provider {
	return func() (uint64, error) {
		ofGroup, errGroup := group()
		ofMachine, errMachine := machine()
		if errGroup != nil || errMachine == nil && ofMachine < ofGroup {
			return ofMachine, errMachine
		}
		return ofGroup, nil
	}
}

// dataBytesMax returns the part of the heap for keys and values. A million keys with values of 100 bytes fit into a node with 512 MiB.
func dataBytesMax(heap int64) int64 { return max(heap/10*7-28<<20, heap/8) }

const tooLittleMemory = "the data does not fit in memory, so this process may be killed: give it as much memory as the nodes that wrote the data"

// newStore returns a store that logs an error while it takes in too much data: from a backup, from a cluster that it joins, or after a
// restart with less memory. The kernel would kill the process without a word. The store goes on, because the data may fit until some is deleted.
func newStore(heap int64, logger *slog.Logger) *kv.Store {
	store := kv.New()
	if heap == 0 {
		return store
	}

	limit := dataBytesMax(heap)
	store.NotifyAbove(limit+limit/16, func() { // the leader keeps the limit only roughly
		logger.Error(tooLittleMemory, "data_limit", limit, "heap_limit", heap)
	})
	return store
}

// newCommandStore is newStore for a command that loads the data of a node.
func newCommandStore(stderr io.Writer) *kv.Store {
	heap := limitHeap(0, slog.New(slog.DiscardHandler))
	return newStore(heap, slog.New(slog.NewTextHandler(stderr, nil)))
}

// checkLogFits logs an error if the log is too large for the heap. A starting node reads the whole log, before it has a store.
func checkLogFits(data string, heap int64, logger *slog.Logger) {
	files, _ := os.ReadDir(data) // wal.Open reports the error
	var bytes int64
	for _, file := range files {
		info, err := file.Info()
		if err == nil && filepath.Ext(file.Name()) == ".wal" {
			bytes += info.Size()
		}
	}

	if heap > 0 && bytes > heap/2 {
		logger.Error(tooLittleMemory, "log_bytes", bytes, "heap_limit", heap)
	}
}

// fitInto lowers the limits, so that the log, the requests and the replies fit into the part of the heap that the data leaves free.
// Connections get a share too; see connectionsMax. A restart needs no more memory, because it loads only the data and the log.
func (l *limits) fitInto(heap int64) {
	if heap == 0 {
		return
	}
	rest := heap - dataBytesMax(heap)
	part := func(n int64) int { return int(min(max(rest/n, 1<<20), math.MaxInt32)) }
	lower := func(limit *int, to int) {
		if *limit == 0 || *limit > to { // 0 means no limit
			*limit = to
		}
	}
	lower(&l.snapshot, part(8))
	lower(&l.entries, part(8)/128)
	lower(&l.tail, part(16))
	lower(&l.uncommitted, part(12))
	lower(&l.inflight, part(32))
	lower(&l.bodies, part(48))
	l.log.Segment = min(l.log.Segment, int64(part(32))>>20<<20)
	l.memory = node.MemoryBudget{State: dataBytesMax(heap), DuringSnapshot: int64(part(12)), CatchUp: int64(min(part(8), 64<<20))}
}
