package main

import (
	"fmt"
	"net"
	"os"
	"os/user"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

func clocks() {
	first := time.Now()
	for time.Now().Equal(first) { // ends only if readings differ
	}
	var day unix.Timeval
	must(0, unix.Gettimeofday(&day))
	near := func(seconds int64) bool { return time.Since(time.Unix(seconds, 0)).Abs() < 30*time.Second }
	say("other clocks agree", fmt.Sprint(near(day.Sec), near(int64(must(syscall.Time(nil))))), nil)
	for _, sleep := range []func() error{
		func() error { time.Sleep(time.Millisecond); return nil },
		func() error { return unix.Nanosleep(&unix.Timespec{Nsec: 1e6}, nil) },
		func() error { return unix.ClockNanosleep(unix.CLOCK_MONOTONIC, 0, &unix.Timespec{Nsec: 1e6}, nil) },
	} {
		began := time.Now()
		err := sleep()
		for err == unix.EINTR {
			err = sleep()
		}
		say("a sleep is long enough", time.Since(began) >= time.Millisecond, err)
	}
}

// berlin is loaded before the init functions.
var berlin, noBerlin = time.LoadLocation("Europe/Berlin")

func machine() {
	must(0, noBerlin)
	me := must(user.Current())
	fmt.Println(time.Unix(0, 0).In(berlin).Hour(), me.Username, os.Getuid(), unix.Geteuid(), unix.Getpid()-os.Getpid(), os.Chown(".", 0, 0))
}

// lacking makes the call that its last argument names.
func lacking() {
	f := create("file", "text")
	fd := int(f.Fd())
	c, _ := pair()
	switch os.Args[len(os.Args)-1] {
	case "a Unix socket":
		net.Dial("unix", "socket")
	case "IPv6":
		net.Listen("tcp", "[::1]:0")
	case "an address outside of the cluster":
		net.Dial("tcp", "192.0.2.1:80")
	case "multicast or broadcast":
		must(net.Dial("udp", "224.0.0.1:9")).Write([]byte("x"))
	case "Nagle's algorithm (SetNoDelay)":
		c.SetNoDelay(false)
	case "a close that waits (SO_LINGER)":
		c.SetLinger(1)
	case "the socket option 3 of level 6":
		control(c, func(fd int) { unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_CORK, 1) })
	case "a send with the flag 0x1":
		control(c, func(fd int) { unix.Send(fd, []byte("x"), unix.MSG_OOB) })
	case "a file without a name (O_TMPFILE)":
		os.OpenFile(".", os.O_RDWR|unix.O_TMPFILE, 0o600)
	case "renameat2 with the flags 0x2":
		unix.Renameat2(unix.AT_FDCWD, "file", unix.AT_FDCWD, create("other", "").Name(), unix.RENAME_EXCHANGE)
	case "fallocate with the mode 0x8":
		unix.Fallocate(fd, unix.FALLOC_FL_COLLAPSE_RANGE, 0, 4096)
	case "the ioctl 0x40049409":
		unix.IoctlFileClone(fd, fd)
	case "the fcntl 0x400":
		unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK)
	case "a copy in the kernel, such as sendfile":
		unix.Sendfile(fd, fd, nil, 1)
	case "another owner of a file than root":
		f.Chown(1000, 1000)
	case "the files of /proc":
		os.ReadFile("/proc/meminfo")
	case "a lower limit of the resource 1":
		unix.Setrlimit(unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: 1, Max: 1})
	case "the system call 105":
		syscall.Setuid(1000)
	}
}
