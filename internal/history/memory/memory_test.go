package memory

import (
	"errors"
	"runtime"
	"strings"
	"testing"
	"testing/fstest"
)

func TestEachLimitOfLinuxSaysWhatItLeaves(t *testing.T) {
	const status = "VmSize:\t 1048576 kB\nVmData:\t 1048576 kB\nRssAnon:\t 1048576 kB\n"
	for _, c := range []struct {
		name        string
		cgroupBytes int64
		files       map[string]string
	}{
		{"ulimit -v", unlimited, map[string]string{"proc/self/limits": "Max data size  unlimited  unlimited\nMax address space  2147483648  unlimited\n"}},
		{"ulimit -d", unlimited, map[string]string{"proc/self/limits": "Max data size  2147483648  unlimited\nMax address space  unlimited  unlimited\n"}},
		{"the machine", unlimited, map[string]string{"proc/meminfo": "MemAvailable:  524288 kB\nSwapFree:  524288 kB\n"}},
		{"container", 2 << 30, map[string]string{"sys/fs/cgroup/memory.stat": "anon 9000000000\n"}}, // of the host
		{"container", 3 << 30, map[string]string{"sys/fs/cgroup/memory.max": "3221225472\n", "sys/fs/cgroup/memory.stat": "anon 2147483648\n"}},
		{"container", 3 << 30, map[string]string{
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "3221225472\n", "sys/fs/cgroup/memory/memory.stat": "rss 1\ntotal_rss 2147483648\n",
		}},
	} {
		system := fstest.MapFS{"proc/self/status": {Data: []byte(status)}}
		for name, text := range c.files {
			system[name] = &fstest.MapFile{Data: []byte(text)}
		}
		got := ofMachine(system, c.cgroupBytes)
		if !strings.Contains(got.name, c.name) || got.leftBytes < 900<<20 || got.leftBytes > 1<<30 {
			t.Errorf("with %v, the limit is %+v, want about 1 GiB by %s", c.files, got, c.name)
		}
	}
}

func TestASystemWithoutKnownLimitsRefusesNothing(t *testing.T) {
	got := ofMachine(fstest.MapFS{}, unlimited)
	if got.leftBytes < 1<<50 {
		t.Errorf("the limit is %+v", got)
	}
}

func TestTheLimitOfTheUserHoldsUntilItIsRestored(t *testing.T) {
	restore := Limit(64 << 20)
	limited := Room(100 << 20)
	restore()

	if !errors.Is(limited, ErrNoRoom) || !strings.Contains(limited.Error(), "--memory") {
		t.Errorf("within 64 MiB, the error for 100 MiB is %v", limited)
	}
	err := Room(100 << 20)
	if err != nil {
		t.Errorf("without the limit: %v", err)
	}
}

func TestGrowthEndsBeforeTheBudget(t *testing.T) {
	const budgetBytes = 96 << 20
	defer Limit(budgetBytes)()

	var g Growth
	var kept [][]byte
	for g.Room() == nil && len(kept) < 2*budgetBytes>>20 {
		kept = append(kept, make([]byte, 1<<20))
	}
	if len(kept) < 32 || inUse() > budgetBytes {
		t.Errorf("the work has ended with %d MiB, and the process has %d MiB of %d", len(kept), inUse()>>20, budgetBytes>>20)
	}
	runtime.KeepAlive(kept)
}
