//go:build linux

package disk

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"raftlab/internal/disk/diskfault"
)

// ErrUnsupported means that this machine cannot mount the disk. Mounting a simulated disk needs /dev/fuse and CAP_SYS_ADMIN.
var ErrUnsupported = errors.New("disk: this machine does not support disk faults")

// command runs the command args[0] and returns its exit code. The code is 3 if this machine does not support disk faults, and 64 for
// wrong usage. The command `disk` otherwise returns the exit code of the program that it runs.
func command(args []string, stdout, stderr io.Writer) int {
	var exit int
	var err error
	switch args[0] {
	case "disk-ask":
		exit, err = ask(args[1:], os.Stdin, stdout)
	case "disk-as":
		exit, err = become(args[1:])
	case "disk-check":
		exit, err = 64, errors.New("usage: disk-check DIR")
		if len(args) == 2 {
			exit, err = 0, Check(args[1])
			if errors.Is(err, ErrUnsupported) {
				exit = diskfault.ExitUnsupported
			} else if err != nil {
				exit = 1
			}
		}
	default:
		exit, err = run(args[1:])
	}
	if err != nil {
		fmt.Fprintln(stderr, err)
	}
	return exit
}

func ask(args []string, stdin io.Reader, stdout io.Writer) (exit int, err error) {
	if len(args) != 1 {
		return 64, errors.New("usage: disk-ask SOCKET, with lines such as " + `{"set":{"full":true}}` + " or {} on the standard input")
	}
	err = Answer(stdin, stdout, func(q diskfault.Request) (diskfault.Counters, error) {
		return diskfault.Ask(context.Background(), args[0], q)
	})
	if err != nil {
		return 1, err
	}
	return 0, nil
}

// Answer prints "ready", and calls the function do for each request from stdin.
func Answer(stdin io.Reader, stdout io.Writer, do func(diskfault.Request) (diskfault.Counters, error)) error {
	answer := json.NewEncoder(stdout)
	if err := answer.Encode("ready"); err != nil {
		return err
	}
	for lines := bufio.NewScanner(stdin); lines.Scan(); {
		var q diskfault.Request
		var reply diskfault.Reply
		err := json.Unmarshal(lines.Bytes(), &q)
		if err == nil {
			reply.Counters, err = do(q)
		}
		if err != nil {
			reply.Error = err.Error()
		}
		if reply.Broken = errors.Is(err, diskfault.ErrBroken); reply.Broken { // removes the text of ErrBroken, because Reply.Err adds it again
			_, reply.Error, _ = strings.Cut(reply.Error, diskfault.ErrBroken.Error()+": ")
		}
		if err := answer.Encode(reply); err != nil {
			return err
		}
	}
	return nil
}

// layer is the process of a node together with its simulated disk.
type layer struct {
	disk    *Disk
	program *exec.Cmd
	// family is true if all descendants of this process belong to the node, as in a container.
	family  bool
	ended   chan struct{} // closed when the program has ended
	cutting sync.Mutex    // locked forever when a power cut begins or the program ends, so that no other power cut can begin
	cut     chan struct{} // closed when the power cut is complete or has failed
	// endedAlone is true if the program has ended by itself while a power cut waited for a call. Its exit code must then show.
	endedAlone bool
}

// run mounts the disk, runs a program on it, and returns the exit code of the program, or 137 after a power cut.
func run(args []string) (exit int, err error) {
	o, err := parse(args)
	if err != nil {
		return 64, err
	}
	runtime.LockOSThread() // the kernel kills the program when the thread that started it ends (golang/go #27505)
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGHUP, syscall.SIGUSR1, syscall.SIGUSR2, diskfault.KillSignal)
	signal.Notify(signals, syscall.SIGWINCH, syscall.SIGABRT, syscall.Signal(37)) // stop signals of images: httpd has SIGWINCH, systemd SIGRTMIN+3

	d, err := o.open()
	if err == nil {
		err = d.repairIfMarked()
	}
	if err != nil {
		return 1, fmt.Errorf("disk: %w", err)
	}
	server, err := d.mount(o.mount, o.user != "" || len(o.volumes) > 0)
	if err != nil {
		return diskfault.ExitUnsupported, explain(err)
	}
	if len(o.volumes) == 0 { // otherwise the mounts end with the container
		defer server.Unmount()
	}
	if err := errors.Join(closeOnExec(), o.cover()); err != nil {
		return 1, fmt.Errorf("disk: %w", err)
	}
	if err := d.catchSyncs(o.mount); err != nil {
		return diskfault.ExitUnsupported, err
	}
	l := &layer{disk: d, ended: make(chan struct{}), cut: make(chan struct{}), program: o.command(), family: len(o.volumes) > 0}
	os.Remove(o.control) // a killed process may have left this file
	listener, err := net.Listen("unix", o.control)
	if err != nil {
		return 1, fmt.Errorf("disk: control: %w", err)
	}
	defer listener.Close()
	if err := l.program.Start(); err != nil {
		return 1, fmt.Errorf("disk: start %s: %w", o.program[0], err)
	}
	go l.serve(listener)
	go func() {
		for s := range signals {
			if s == diskfault.KillSignal {
				l.crash()
			} else if o.forward { // without --forward, the program gets the signal directly, because it is in the same process group
				_ = l.program.Process.Signal(s)
			}
		}
	}()
	exit = l.await()
	close(l.ended)
	if !l.cutting.TryLock() {
		<-l.cut
		if !l.endedAlone {
			exit = 137
		}
		return exit, nil
	}
	d.release()
	return exit, d.Save()
}

func (l *layer) serve(listener net.Listener) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		go l.answer(conn)
	}
}

func (l *layer) answer(conn net.Conn) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(30 * time.Second))
	var q diskfault.Request
	var reply diskfault.Reply
	err := json.NewDecoder(conn).Decode(&q)
	ends := q.Cut != nil || q.Damage != nil
	switch {
	case err != nil:
	case q.Repair:
		err = l.disk.repair(true)
	case q.Set != nil:
		err = l.disk.Set(*q.Set)
	case ends && !l.cutting.TryLock():
		err = errors.New("disk: the program has ended already, or its power was cut")
	case ends:
		defer close(l.cut) // even if cutPower fails, because run waits for the end of the power cut
		if q.Cut != nil {
			err = l.cutPower(*q.Cut, q.At)
		} else {
			err = l.damage(*q.Damage)
		}
		reply.Broken = err != nil
	}
	reply.Counters = l.disk.Counters()
	if err != nil {
		reply.Error = err.Error()
	}
	_ = json.NewEncoder(conn).Encode(reply)
	if ends { // wait until the client has read the reply: the client may run in this container, which now ends
		_ = conn.SetDeadline(time.Now().Add(time.Second))
		_, _ = conn.Read(make([]byte, 1))
	}
}

// cutPower kills the program before it removes the unsynced data. A running program could notice that data is missing.
func (l *layer) cutPower(c diskfault.PowerCut, at *diskfault.Call) error {
	if at == nil {
		return errors.Join(l.stall(c), l.cutAfterKill(c, nil))
	}
	killed, err := l.awaitCall(*at, c.WriteBack)
	return errors.Join(err, l.cutAfterKill(c, killed))
}

// cutAfterKill calls `killed`, which releases a trapped call, unless it is nil.
func (l *layer) cutAfterKill(c diskfault.PowerCut, killed func()) error {
	if err := l.kill(); err != nil {
		return err
	}
	if killed != nil && c.Keep == "all" { // in a crash, the kernel still writes what the program has changed in a memory map
		l.crash()
	} else {
		l.disk.release()
	}
	if killed != nil {
		killed()
	}
	<-l.ended
	return errors.Join(l.disk.Cut(c), l.disk.Save())
}

// stall lets the program run on while its fsyncs are slow, and then while they hang.
func (l *layer) stall(c diskfault.PowerCut) (err error) {
	if c.Gather > 0 { // slow fsyncs let unsynced writes collect, so that the power cut can tear them
		l.disk.Slow(c.Gather / 2)
		l.wait(c.Gather)
		l.disk.Slow(0)
	}
	if c.WriteBack || c.Hold > 0 {
		err = l.disk.Stall(c.WriteBack)
		l.wait(c.Hold)
	}
	return err
}

func (l *layer) wait(d time.Duration) {
	select {
	case <-l.ended:
	case <-time.After(d):
	}
}

// closeOnExec prevents the node from inheriting /dev/fuse, which go-fuse opens without the flag O_CLOEXEC. If the node inherited
// /dev/fuse, the FUSE connection would stay open after the agent was killed. The node would wait forever for a reply from the
// killed agent, and even SIGKILL could not end the node.
func closeOnExec() error {
	const dir = "/proc/self/fd"
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, f := range files {
		to, err := os.Readlink(filepath.Join(dir, f.Name()))
		if fd, bad := strconv.Atoi(f.Name()); err == nil && bad == nil && to == "/dev/fuse" {
			syscall.CloseOnExec(fd)
		}
	}
	return nil
}
