package process

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/testenv"
)

const (
	labDirectory = "RAFTLAB_TEST_LAB_DIRECTORY"
	labProgram   = "RAFTLAB_TEST_LAB_PROGRAM"
)

// The test starts a copy of itself as the lab, and kills the copy with SIGKILL, so that the lab cannot clean up. After the
// kill, all nodes must end, including a paused node.
func TestAllNodesEndWhenTheLabIsKilled(t *testing.T) {
	testenv.Long(t)
	testenv.Linux(t)
	if dir := os.Getenv(labDirectory); dir != "" {
		beALab(t, dir)
		return
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	program := kvd(t)
	lab := exec.CommandContext(kvdtest.Deadline(t, 30*time.Second), self, "-test.run", "^TestAllNodesEndWhenTheLabIsKilled$")
	lab.Env = append(os.Environ(), labDirectory+"="+t.TempDir(), labProgram+"="+program, "TMPDIR="+t.TempDir())
	out, err := lab.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := lab.Start(); err != nil {
		t.Fatal(err)
	}
	var pids []int
	for lines := bufio.NewScanner(out); len(pids) < 2 && lines.Scan(); {
		if text, ok := strings.CutPrefix(lines.Text(), "member "); ok {
			pid, err := strconv.Atoi(text)
			if err != nil {
				t.Fatal(err)
			}
			pids = append(pids, pid)
		}
	}
	if len(pids) != 2 {
		t.Fatalf("the lab started the processes %v, want two", pids)
	}
	if err := lab.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	lab.Wait()
	for _, pid := range pids {
		if !eventually(func() bool { return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) || zombie(pid) }) {
			t.Errorf("process %d still runs after the lab was killed", pid)
			syscall.Kill(pid, syscall.SIGKILL)
		}
	}
}

// zombie reports whether a process has ended but was not reaped. In a container, process 1 may never reap it.
func zombie(pid int) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err == nil && strings.Contains(string(stat), ") Z ")
}

func beALab(t *testing.T, dir string) {
	c, err := Start(t.Context(), kvdtest.New("", os.Getenv(labProgram)), Options{Nodes: 2, Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(context.Background())
	if err := c.Pause(t.Context(), "n2"); err != nil {
		t.Fatal(err)
	}
	for _, node := range c.Nodes() {
		p, err := c.Probe(t.Context(), node.Name)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Println("member", p.PID)
	}
	select {} // wait until the test kills this process
}
