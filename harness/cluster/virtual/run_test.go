package virtual_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/chaostest"
	"raftlab/harness/cluster/virtual"
	"raftlab/harness/systems/httpkv"
	"raftlab/internal/testenv"
	"raftlab/node/storage/vfs"
)

// register serves key-value pairs from one file. It answers a write after `save` has returned.
func register(save func(vfs.File) error) func(context.Context, *virtual.Node) error {
	return func(ctx context.Context, self *virtual.Node) error {
		listener, err := self.Listen("tcp", self.Address)
		if err != nil {
			return err
		}
		file, err := self.FS.OpenWrite("log")
		if errors.Is(err, fs.ErrNotExist) {
			if file, err = self.FS.Create("log"); err == nil {
				err = self.FS.SyncDir(".")
			}
		}
		if err != nil {
			return err
		}
		size, err := file.Size()
		if err != nil {
			return err
		}
		values, end := map[string]string{}, int64(0)
		for lines := bufio.NewReader(io.NewSectionReader(file, 0, size)); ; {
			line, err := lines.ReadString('\n')
			key, value, whole := strings.Cut(strings.TrimSuffix(line, "\n"), "=")
			if err != nil || !whole {
				break
			}
			values[key], end = value, end+int64(len(line))
		}
		var mu sync.Mutex
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			value, err := io.ReadAll(r.Body)
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			if r.Method == http.MethodGet && values[r.URL.Path] == "" {
				http.NotFound(w, r)
				return
			} else if r.Method == http.MethodGet {
				io.WriteString(w, values[r.URL.Path])
				return
			}
			n, err := file.WriteAt(fmt.Appendf(nil, "%s=%s\n", r.URL.Path, value), end)
			if err == nil {
				err = save(file)
			}
			if err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
			values[r.URL.Path], end = string(value), end+int64(n)
		})}
		defer context.AfterFunc(ctx, func() { server.Close() })()
		return server.Serve(listener)
	}
}

func test(t *testing.T, run func(context.Context, *virtual.Node) error, schedule string) chaos.Test {
	return chaos.Test{
		System: &httpkv.System{}, Nodes: 1, Backend: virtual.Backend{Run: run, Disks: true},
		Schedule: chaostest.Schedule(t, "seed 7\n"+schedule), Out: t.TempDir(),
	}
}

func TestAStoreThatSyncsKeepsItsPromiseUnderEachFault(t *testing.T) {
	testenv.Long(t)
	for _, fault := range []string{"crash n1", "crash n1 signal=TERM", "pause n1", "power-cut n1", "power-cut n1 keep=some", "disk-full n1", "disk-error n1"} {
		t.Run(fault, func(t *testing.T) {
			chaostest.Virtual(t, test(t, register(vfs.File.Sync), "at 1s "+fault+" for 500ms\nend 3s"))
		})
	}
}

func TestAPowerCutShowsAMissingSync(t *testing.T) {
	chaostest.MustFail(t, test(t, register(func(vfs.File) error { return nil }), "at 1s power-cut n1 for 500ms\nend 3s"))
}

func TestAPassNamesWhatVirtualTimeCouldNotDo(t *testing.T) {
	inMemory := register(vfs.File.Sync)
	withData := func(ctx context.Context, self *virtual.Node) error {
		return errors.Join(os.WriteFile(filepath.Join(self.Data, "state"), nil, 0o600), inMemory(ctx, self))
	}
	for _, c := range []struct {
		run         func(context.Context, *virtual.Node) error
		fault, want string
	}{
		{withData, "crash n1", "never interrupts a write"},
		{inMemory, "pause n1", "timers keep running"},
		{withData, "crash n1 signal=TERM", ""},
		{inMemory, "crash n1", ""},
	} {
		result := chaostest.Virtual(t, test(t, c.run, "at 100ms "+c.fault+" for 500ms\nend 1500ms"))
		remarks := strings.Join(result.Remarks(), "\n")
		if !strings.Contains(remarks, c.want) || (c.want == "") != (len(result.Limits) == 0) {
			t.Errorf("after %s, want the limit %q, got: %s", c.fault, c.want, remarks)
		}
	}
}

func TestACrashShowsThatAStoreRewritesItsFileInPlace(t *testing.T) {
	rewrite := func(file vfs.File) error {
		content, err := io.ReadAll(io.NewSectionReader(file, 0, 1<<30))
		truncated := file.Truncate(0)
		_, written := file.WriteAt(content, 0)
		return errors.Join(err, truncated, written)
	}
	var crashes string
	for i := range 12 {
		crashes += fmt.Sprintf("at %dms crash n1 for 100ms\n", 100+500*i)
	}
	chaostest.MustFail(t, test(t, register(rewrite), crashes+"end 7s"))
}

func TestTheSameSeedGivesTheSameHistory(t *testing.T) {
	t.Setenv(chaostest.SeedVariable, "7")
	var histories []string
	for range 2 {
		result := chaostest.Virtual(t, test(t, register(vfs.File.Sync), "at 1s crash n1 for 500ms\nend 3s"))
		histories = append(histories, readFile(t, result.Dir, "history.jsonl"))
	}
	if histories[0] != histories[1] {
		t.Error("two runs with seed 7 have different histories")
	}
}

func readFile(t *testing.T, dir, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
