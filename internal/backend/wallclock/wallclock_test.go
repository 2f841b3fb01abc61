//go:build linux && amd64

package wallclock

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"testing"
	"time"
	"unsafe"
)

// printsClock is the name of an environment variable. If it is set, this test program runs no tests, and prints its wall clock for
// each line on its standard input.
const printsClock = "RAFTLAB_WALLCLOCK_TEST"

// waiting contains the ways in which a program can wait until a time of the wall clock. The variable printsClock selects one of them.
var waiting = map[string]func(until *syscall.Timespec){
	"pthread_cond_timedwait": func(until *syscall.Timespec) {
		const waitBitsetPrivateRealtime, all = 9 | 128 | 256, 1<<32 - 1
		syscall.Syscall6(syscall.SYS_FUTEX, uintptr(unsafe.Pointer(new(uint32))), waitBitsetPrivateRealtime, 0, uintptr(unsafe.Pointer(until)), 0, all)
	},
	"clock_nanosleep": func(until *syscall.Timespec) {
		syscall.Syscall6(syscall.SYS_CLOCK_NANOSLEEP, 0, 1, uintptr(unsafe.Pointer(until)), 0, 0, 0)
	},
	"timerfd_settime": func(until *syscall.Timespec) {
		timer, _, _ := syscall.Syscall(syscall.SYS_TIMERFD_CREATE, 0, 0, 0)
		syscall.Syscall6(syscall.SYS_TIMERFD_SETTIME, timer, 1, uintptr(unsafe.Pointer(&[2]syscall.Timespec{1: *until})), 0, 0, 0)
		syscall.Syscall(syscall.SYS_POLL, uintptr(unsafe.Pointer(&[2]int32{int32(timer), 1})), 1, 1<<31-1) // POLLIN is 1
		syscall.Close(int(timer))
	},
}

func TestWaitsUntilATimeOfTheWallClockAreReported(t *testing.T) {
	for name := range waiting {
		t.Run(name, func(t *testing.T) {
			program := exec.CommandContext(t.Context(), os.Args[0])
			program.Env = append(os.Environ(), printsClock+"="+name)
			program.StdinPipe()
			stdout, _ := program.StdoutPipe()
			if err := program.Start(); err != nil {
				t.Fatal(err)
			}
			defer program.Wait()
			defer program.Process.Kill()
			pid := program.Process.Pid
			for deadline := time.Now().Add(10 * time.Second); !waits(pid); {
				if time.Now().After(deadline) {
					t.Fatal("no wait was found within 10 s")
				}
			}
			for range 2 { // after the first SIGCONT, the kernel continues the wait as another system call
				set(t, program.Process, time.Hour)
				if used, err := Used(pid); err != nil || !used.Waits || used.Reads > 100 {
					t.Errorf("Used returned %+v and the error %v, want a wait and few reads", used, err)
				}
			}
			over := make(chan struct{})
			go func() {
				defer close(over)
				stdout.Read(make([]byte, 1))
			}()
			interrupt(pid, over)
			if used, err := Used(pid); err != nil || !used.Waits || waits(pid) {
				t.Errorf("after the end of the wait, Used returned %+v and the error %v, want a wait", used, err)
			}
			set(t, program.Process, 0)
			if used, err := Used(pid); err != nil || used.Waits {
				t.Errorf("after the correction of the clock, Used returned %+v and the error %v, want no wait", used, err)
			}
		})
	}
}

func TestMain(m *testing.M) {
	if wait := waiting[os.Getenv(printsClock)]; wait != nil {
		wait(&syscall.Timespec{Sec: time.Now().Unix() + 3600})
		fmt.Println("over")
		fmt.Scanln() // until the end of the test
		return
	}
	if os.Getenv(printsClock) != "" {
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			fmt.Println(time.Now().UnixNano())
		}
		return
	}
	os.Exit(m.Run())
}

// interrupt sends signals to all threads until the wait of the process is over. The process survives SIGURG, because the Go runtime
// handles it.
func interrupt(pid int, over <-chan struct{}) {
	for {
		select {
		case <-over:
			return
		default:
		}
		threads, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
		for _, thread := range threads {
			tid, _ := strconv.Atoi(thread.Name())
			syscall.Syscall(syscall.SYS_TGKILL, uintptr(pid), uintptr(tid), uintptr(syscall.SIGURG))
		}
	}
}

// set stops a process, and changes its clock.
func set(t *testing.T, process *os.Process, by time.Duration) {
	t.Helper()
	for deadline := time.Now().Add(10 * time.Second); ; {
		process.Signal(syscall.SIGSTOP)
		err := Set(process.Pid, by)
		process.Signal(syscall.SIGCONT)
		if err == nil {
			return
		}
		if !errors.Is(err, ErrBusy) || time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

func TestTheClockOfARunningGoProgramChangesAndIsCorrected(t *testing.T) {
	program := exec.Command(os.Args[0])
	program.Env = append(os.Environ(), printsClock+"=yes")
	stdin, _ := program.StdinPipe()
	stdout, _ := program.StdoutPipe()
	if err := program.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { program.Process.Kill(); program.Wait() })
	lines := bufio.NewScanner(stdout)
	off := func() time.Duration {
		t.Helper()
		fmt.Fprintln(stdin)
		if !lines.Scan() {
			t.Fatal("the program has ended")
		}
		var now int64
		if _, err := fmt.Sscan(lines.Text(), &now); err != nil {
			t.Fatal(err)
		}
		return time.Until(time.Unix(0, now)).Round(time.Second)
	}
	if by := off(); by != 0 {
		t.Fatalf("before the first call of Set, the clock of the program differs by %v, want no difference", by)
	}
	for _, by := range []time.Duration{-time.Hour, 5 * time.Second, 0} {
		set(t, program.Process, by)
		if got := off(); got != by {
			t.Errorf("after Set, the clock of the program differs by %v, want %v", got, by)
		}
		if used, err := Used(program.Process.Pid); by != 0 && used.Reads == 0 || used.Waits || err != nil {
			t.Errorf("Used returned %+v and the error %v; want at least one read of the changed clock, and no waits", used, err)
		}
	}
}
