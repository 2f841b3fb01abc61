package source

import (
	"strings"
	"testing"
	"testing/fstest"
)

func TestEachLimitOfLinuxRefusesWhatDoesNotFit(t *testing.T) {
	const status = "VmSize:\t 1048576 kB\nVmData:\t 1048576 kB\nRssAnon:\t 1048576 kB\n"
	for name, limit := range map[string][2]string{
		"ulimit -v":   {"proc/self/limits", "Max data size  unlimited  unlimited  bytes\nMax address space  2147483648  unlimited  bytes\n"},
		"ulimit -d":   {"proc/self/limits", "Max data size  2147483648  unlimited  bytes\nMax address space  unlimited  unlimited  bytes\n"},
		"container":   {"sys/fs/cgroup/memory.max", "2147483648\n"},
		"the machine": {"proc/meminfo", "MemAvailable:  524288 kB\nSwapFree:  524288 kB\n"},
	} {
		system := fstest.MapFS{"proc/self/status": {Data: []byte(status)}, limit[0]: {Data: []byte(limit[1])}}
		if err := room(system, 900<<20); err != nil {
			t.Errorf("%s leaves 1 GiB, but 900 MiB are refused: %v", name, err)
		}
		if err := room(system, 1100<<20); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s leaves 1 GiB, but for 1100 MiB the error is %v", name, err)
		}
	}
	if err := room(fstest.MapFS{}, 1<<40); err != nil {
		t.Errorf("a system without known limits refuses memory: %v", err)
	}
}
