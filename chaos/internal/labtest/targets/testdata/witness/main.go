// Witness logs a line "saw ..." for each thing that happens to it, such as a start, a stall or an error of its disk.
package main

import (
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"
)

const (
	tick   = 100 * time.Millisecond
	slow   = 190 * time.Millisecond
	silent = 700 * time.Millisecond
)

// build is "old" with the build tag of this name.
var build = "new"

func saw(what string) { fmt.Println("saw " + what) }

func main() {
	peers := flag.String("peers", "", "names of the services to talk to, separated by commas")
	data := flag.String("data", "", "directory for files")
	deaf := flag.Bool("deaf", false, "do not end after a signal")
	job := flag.String("job", "", "print this text and end")
	farewell := flag.String("farewell", "", "print this text after a signal")
	flag.Parse()
	if *job != "" {
		fmt.Println(*job)
		return
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT, syscall.SIGWINCH)
	saw("a start of the " + build + " build")
	if *data != "" {
		watchDisk(*data)
	}
	go watchClocks()
	go watchLimits()
	echo()
	for _, name := range strings.FieldsFunc(*peers, func(r rune) bool { return r == ',' }) {
		go watchPeers(name)
	}
	go func() { log.Fatal(serve()) }()
	for s := range signals {
		saw("the signal " + s.String())
		fmt.Println(*farewell)
		if !*deaf {
			return
		}
	}
}

func watchClocks() {
	for last := time.Now(); ; {
		time.Sleep(tick)
		now := time.Now()
		if now.Sub(last) > silent {
			saw("a stall")
		}
		if (now.Round(0).Sub(last.Round(0)) - now.Sub(last)).Abs() > silent {
			saw("a step of the wall clock")
		}
		last = now
	}
}

// watchLimits reads the limits of its cgroup, of version 1 or 2. Once it has a limit, it uses more than that.
func watchLimits() {
	read := func(v1, v2 string) string {
		old, _ := os.ReadFile("/sys/fs/cgroup/" + v1)
		unified, _ := os.ReadFile("/sys/fs/cgroup/" + v2)
		return strings.TrimSpace(string(old) + string(unified))
	}
	unlimited := read("cpu/cpu.cfs_quota_us", "cpu.max")
	for range time.Tick(tick) {
		cpu, memory := read("cpu/cpu.cfs_quota_us", "cpu.max"), read("memory/memory.limit_in_bytes", "memory.max")
		if cpu != unlimited && !strings.HasPrefix(cpu, "-1") && !strings.HasPrefix(cpu, "max") {
			saw("a limit of its CPU")
			for began := time.Now(); time.Since(began) < tick/10; {
			}
		}
		if len(memory) > len("max") && len(memory) < len("1000000000") {
			saw("a limit of its memory")
			hoard()
		}
	}
}

// hoard takes memory in one system call. Before the kernel kills a program at its limit, it evicts the pages of the program's code.
// A loop that fills memory would have to read them again and again, and could crawl for as long as the disk is slow.
func hoard() {
	const size = 256 << 20
	_, err := syscall.Mmap(-1, 0, size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_PRIVATE|syscall.MAP_ANON|syscall.MAP_POPULATE)
	if err != nil {
		log.Fatal(err)
	}
}
