// Command guest does what its first argument names, prints the results, and then prints "done" and waits. Its second argument is an empty
// directory. With "linux" and "direct", it also runs as an ordinary program.
package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

func main() {
	must(0, os.Chdir(os.Args[2]))
	map[string]func(){
		"linux": linux, "direct": direct, "lacking": lacking, "durable": durable, "lookups": lookups, "asserts": asserts, "timeouts": timeouts,
		"machine": machine, "kept": kept, "late": late, "bypass": bypass, "names": names, "mapped": mapped, "race": race,
		"unseeded": unseeded, "gossip": gossip, "later": later, "window": window, "reread": reread, "insist": insist, "latency": latency,
		"unfinished": unfinished, "woken": woken, "replace": replace, "retries": retries, "quit": quit,
		"elapsed": func() { fmt.Println(time.Since(time.Now())) },
	}[os.Args[1]]()
	fmt.Println("done")
	if os.Getenv("HOSTNAME") != "real" {
		select {}
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// say prints an error without the addresses and paths in it.
func say(what string, v any, err error) {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	fmt.Printf("%s: %v, %v\n", what, v, err)
}

func show(name string) {
	text, err := os.ReadFile(name)
	say(name, fmt.Sprintf("%q", text), err)
}

func quit() {
	time.Sleep(time.Second)
	os.Exit(3)
}

func replace() {
	show("given")
	must(0, os.WriteFile("new", []byte("second"), 0o600))
	must(0, os.Rename("new", "given"))
}

// retries makes each kind of call that changes files, and repeats one that fails. A failed call must have had no effect.
func retries() {
	time.Sleep(90 * time.Second)
	retry := func(name string, call func() error) {
		if err := call(); err != nil {
			say(name, "failed", err)
			must(0, call())
		}
	}

	var f *os.File
	retry("mkdir", func() error { return os.Mkdir("dir", 0o700) })
	retry("create", func() (err error) {
		f, err = os.OpenFile("a", os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
		return err
	})

	rest := make([]byte, 1<<20)
	retry("write", func() error {
		n, err := f.Write(rest)
		rest = rest[n:]
		return err
	})
	say("size", must(f.Stat()).Size(), nil)

	retry("truncate", func() error { return f.Truncate(1) })
	retry("fallocate", func() error { return syscall.Fallocate(int(f.Fd()), 0, 0, 2) })
	retry("fsync", f.Sync)
	retry("link", func() error { return os.Link("a", "b") })
	retry("rename", func() error { return os.Rename("b", "c") })
	retry("unlink", func() error { return os.Remove("c") })
}

// bypass tries what could leave the simulation. Its third argument is the address of a real listener of the test.
func bypass() {
	_, err := net.Dial("tcp", os.Args[3])
	say("real port", "", err)
	_, err = syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	say("socket", "", err)
	_, err = syscall.ForkExec("/bin/true", nil, nil)
	say("child", "", err)
	say("real file", "", os.WriteFile("../../../.."+os.Args[4], nil, 0o600))
}

// insist ends after some seconds, because it cannot start a child process.
func insist() {
	time.Sleep(5 * time.Second)
	must(syscall.ForkExec("/bin/true", nil, nil))
}

// names makes some changes durable at the first start, and shows what is there at the second.
func names() {
	if _, err := os.Stat("kept"); err == nil {
		say("names", must(filepath.Glob("*")), nil)
		say("size", must(os.Stat("kept/file")).Size(), nil)
		return
	}
	must(0, os.Mkdir("new", 0o700))
	f := must(os.Create("new/file"))
	must(0, errors.Join(f.Truncate(1<<30), f.Sync(), must(os.Open("new")).Sync(), os.Rename("new", "kept"), must(os.Open(".")).Sync()))
	must(0, errors.Join(os.Mkdir("unsynced", 0o700), must(os.Create("entry")).Sync(), f.Truncate(1<<31)))
}

// reread writes "a" to a file, and "ab" after 61 seconds. A later process prints the file at its start, and 30 seconds later. With the
// argument "rewrite", it writes the file anew in between. With "map" it maps the file, and with "store" it also writes to this memory.
func reread() {
	show := func() { fmt.Printf("file: %q\n", must(os.ReadFile("dir/file"))) }
	if os.Mkdir("dir", 0o700) == nil {
		must(0, os.WriteFile("dir/file", []byte("a"), 0o600))
		time.Sleep(61 * time.Second)
		must(0, os.WriteFile("dir/file", []byte("ab"), 0o600))
		return
	}
	show()
	switch mode := os.Args[len(os.Args)-1]; mode {
	case "rewrite":
		must(0, os.WriteFile("dir/file", []byte("new"), 0o600))
	case "map", "store":
		f := must(os.OpenFile("dir/file", os.O_RDWR, 0))
		if memory := must(unix.Mmap(int(f.Fd()), 0, 1, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)); mode == "store" {
			memory[0] = 0
		}
	}
	time.Sleep(30 * time.Second)
	show()
}

// unfinished begins an fsync after 90 seconds, and then writes as its further arguments say. At the second start, it shows the synced file.
func unfinished() {
	if _, err := os.Stat("log"); err == nil {
		show("log")
		return
	}
	files := map[string]*os.File{"log": must(os.Create("log")), "answer": must(os.Create("answer"))}
	must(0, must(os.Open(".")).Sync())
	time.Sleep(90 * time.Second)
	must(files["log"].WriteString("before"))
	go files["log"].Sync()
	for _, step := range os.Args[3:] {
		delay, name, _ := strings.Cut(step, " ")
		time.Sleep(must(time.ParseDuration(delay)))
		must(files[name].WriteString(" after"))
	}
}

// mapped writes through memory at the first start, once with an msync and once without.
func mapped() {
	if text, err := os.ReadFile("file"); err == nil {
		say("mapped", fmt.Sprint(text[0], text[4096]), nil)
		return
	}
	f := must(os.Create("file"))
	must(0, errors.Join(f.Truncate(8192), must(os.Open(".")).Sync()))
	memory := must(unix.Mmap(int(f.Fd()), 0, 4096, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED))
	memory = must(unix.Mremap(memory, 1<<30, unix.MREMAP_MAYMOVE)) // too large to stay at its address
	memory[0] = 1
	must(0, unix.Msync(memory[:4096], unix.MS_SYNC))
	memory[4096] = 2
}

// race loses an update if another goroutine runs between two locks. No goroutine ever waits.
func race() {
	var mu sync.Mutex
	var all sync.WaitGroup
	sum := 0
	for range 2 {
		all.Go(func() {
			for range 1000 {
				mu.Lock()
				seen := sum
				mu.Unlock()
				mu.Lock()
				sum = seen + 1
				mu.Unlock()
			}
		})
	}
	all.Wait()
	say("lost an update", sum != 2000, nil)
}

// window changes a value in two steps, between which it only takes a lock. Another goroutine looks at the value at other times.
func window() {
	var mu sync.Mutex
	var half atomic.Bool
	go func() {
		for range time.Tick(time.Millisecond) {
			half.Store(true)
			mu.Lock()
			half.Store(false)
			mu.Unlock()
		}
	}()
	time.Sleep(time.Microsecond)
	seen := false
	for range 500 {
		time.Sleep(time.Millisecond)
		seen = seen || half.Load()
	}
	say("saw half of a change", seen, nil)
	os.Exit(0)
}

// woken takes no lock. It reports whether time has passed between the end of a wait and the next step.
func woken() {
	sent := make(chan time.Time)
	go func() {
		for range 500 {
			time.Sleep(30 * time.Millisecond)
			sent <- time.Now()
		}
		close(sent)
	}()
	late := false
	for at := range sent {
		late = late || time.Since(at) > time.Microsecond
	}
	say("woke late", late, nil)
}

// unseeded stores something that the seed does not determine: an address that the kernel has chosen.
func unseeded() {
	memory := must(unix.Mmap(-1, 0, 1, unix.PROT_READ, unix.MAP_PRIVATE|unix.MAP_ANON))
	must(0, os.WriteFile("real", fmt.Appendf(nil, "%p", memory), 0o600))
}

// later sends some bytes to the machine's own address after 90 seconds.
func later() {
	l := must(net.Listen("tcp", ":9"))
	c, s := must(net.Dial("tcp", must(os.Hostname())+":9")), must(l.Accept())
	time.Sleep(90 * time.Second)
	must(c.Write([]byte("message")))
	n, err := io.Copy(io.Discard, s)
	say("received", n, err)
	_, err = c.Read(make([]byte, 1))
	say("sent", "", err)
}

// latency sends the time to the machine's own address, by TCP and by UDP, and shows the range of the delays in tenths of a millisecond.
func latency() {
	own, l, u := must(os.Hostname())+":9", must(net.Listen("tcp", ":9")), must(net.ListenUDP("udp", &net.UDPAddr{Port: 9}))
	for _, ends := range [][2]net.Conn{{must(net.Dial("tcp", own)), must(l.Accept())}, {must(net.Dial("udp", own)), u}} {
		var delays []int64
		for b := make([]byte, 8); len(delays) < 200; time.Sleep(time.Duration(len(delays)) * 2 * time.Microsecond) {
			must(ends[0].Write(binary.BigEndian.AppendUint64(nil, uint64(time.Now().UnixNano()))))
			must(ends[1].Read(b))
			delays = append(delays, (time.Now().UnixNano()-int64(binary.BigEndian.Uint64(b))+5e4)/1e5)
		}
		fmt.Println(ends[1].LocalAddr().Network(), slices.Min(delays), slices.Max(delays))
	}
}

// gossip sends a datagram to n1 each second, and n1 prints those that it gets.
func gossip() {
	c := must(net.ListenPacket("udp", ":9"))
	go func() {
		for b := make([]byte, 64); ; {
			n, _, _ := c.ReadFrom(b)
			fmt.Printf("got %s\n", b[:n])
		}
	}()
	go func() {
		for range time.Tick(time.Second) {
			c.WriteTo([]byte(must(os.Hostname())), must(net.ResolveUDPAddr("udp", "n1:9")))
		}
	}()
}
