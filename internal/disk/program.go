//go:build linux

package disk

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"raftlab/internal/backend/hiddenenv"
	"raftlab/internal/disk/diskfault"
)

// command returns the program of the node. The kernel kills it when the agent ends.
func (o options) command() *exec.Cmd {
	cmd, attributes := exec.Command(o.program[0], o.program[1:]...), &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if len(o.volumes) > 0 {
		// The working directory or the program may be on the disk, which this process cannot serve reliably between vfork and exec.
		cmd = exec.Command("/proc/self/exe", append([]string{"disk-as", o.user}, o.program...)...)
	} else {
		cmd.Env = hiddenenv.Restored()
		if o.uid >= 0 {
			attributes.Credential = &syscall.Credential{Uid: uint32(o.uid), Gid: uint32(max(o.gid, 0))}
		}
	}
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = os.Stdin, os.Stdout, os.Stderr, attributes
	return cmd
}

// become replaces this process by the program args[1:] of the user args[0], who may be empty. The exit codes are those of a shell.
func become(args []string) (exit int, err error) {
	if len(args) < 2 {
		return 64, errors.New("usage: disk-as USER PROGRAM [ARGUMENTS]")
	}
	dir, err := syscall.Getwd()
	if err == nil {
		err = os.Chdir(dir) // from a volume to the disk that now hides it
	}
	if err == nil && args[0] != "" {
		err = changeUser(args[0])
	}
	if err != nil {
		return 126, fmt.Errorf("disk: start %s: %w", args[1], err)
	}
	path, err := exec.LookPath(args[1])
	if err != nil && !errors.Is(err, exec.ErrDot) {
		return 127, fmt.Errorf("disk: %w", err)
	}
	return 126, fmt.Errorf("disk: start %s: %w", path, syscall.Exec(path, args[1:], hiddenenv.Restored()))
}

// changeUser sets the ids, the groups and HOME as Docker does for the USER of an image (GetExecUser in github.com/moby/sys/user).
func changeUser(text string) error {
	uid, gid, err := identify(text)
	if err != nil {
		return err
	}
	groups, home := []int{gid}, "/"
	added, _ := os.Getgroups() // those of group_add, and those of root
	for _, id := range added {
		if id != 0 {
			groups = append(groups, id)
		}
	}
	if known, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		home = known.HomeDir
		member, _ := known.GroupIds()
		for _, name := range member {
			if id, err := strconv.Atoi(name); err == nil && !strings.Contains(text, ":") {
				groups = append(groups, id)
			}
		}
	}
	if root, err := user.LookupId("0"); err == nil && os.Getenv("HOME") == root.HomeDir { // Docker has set it, not the image
		os.Setenv("HOME", home)
	}
	return errors.Join(syscall.Setgroups(groups), syscall.Setgid(gid), syscall.Setuid(uid))
}

// await returns the exit code of the program. In a container, it also waits for orphans, as the program would have done as process 1.
func (l *layer) await() int {
	program := l.program.Process.Pid
	which := program
	if l.family {
		which = -1
	}
	for {
		var status syscall.WaitStatus
		switch pid, err := syscall.Wait4(which, &status, 0, nil); {
		case errors.Is(err, syscall.EINTR), err == nil && pid != program:
		case err != nil:
			return 1
		case status.Signaled():
			return 128 + int(status.Signal())
		default:
			return status.ExitStatus()
		}
	}
}

// kill sends SIGKILL to all processes of the node. A process that survived a moment could see errors that no real crash causes.
func (l *layer) kill() error {
	root := l.program.Process.Pid
	if l.family {
		root = os.Getpid()
	}
	others := descendants(root)
	err := l.program.Process.Kill()
	for _, pid := range others {
		_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended
	}
	if errors.Is(err, os.ErrProcessDone) {
		return nil
	}
	return err
}

// crash kills the node, and loses no data.
func (l *layer) crash() {
	_ = l.kill()                       // the backend kills the agent if the node does not end
	_ = l.disk.Set(diskfault.Faults{}) // a process cannot end while its fsync hangs
}

// descendants returns the processes below one, parents first.
func descendants(root int) (all []int) {
	children := map[int][]int{}
	files, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, file := range files {
		var pid, parent int
		var state string
		line, _ := os.ReadFile(file) // pid (name) state parent ...; the name may contain any character
		if _, err := fmt.Sscan(string(line[bytes.LastIndexByte(line, ')')+1:]), &state, &parent); err == nil {
			pid, _ = strconv.Atoi(filepath.Base(filepath.Dir(file)))
			children[parent] = append(children[parent], pid)
		}
	}
	all = children[root]
	for i := 0; i < len(all); i++ {
		all = append(all, children[all[i]]...)
		delete(children, all[i])
	}
	return all
}
