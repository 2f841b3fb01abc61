package programfile

import (
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"raftlab/internal/testenv"
)

func TestAScriptStartsAtOnceWhileOthersStart(t *testing.T) {
	testenv.Long(t)
	script := "#!/bin/sh\nexit\n" + strings.Repeat("\n", 1<<16) // a long file stays open for longer

	var writers sync.WaitGroup
	for range 16 {
		dir := t.TempDir()
		writers.Go(func() {
			for i := range 40 {
				path := filepath.Join(dir, strconv.Itoa(i))
				err := Write(path, script)
				if err == nil {
					err = exec.CommandContext(t.Context(), path).Run()
				}
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	writers.Wait()
}
