//go:build linux

// Command check is both the service and its checks in the tests of Containers. Its first argument says what it does.
package main

import (
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"os/signal"
	"slices"
	"syscall"
)

func main() {
	switch os.Args[1] {
	case "wait":
		signals := make(chan os.Signal, 1)
		signal.Notify(signals, syscall.SIGTERM)
		<-signals
	case "parent": // 0 if it is outside the container
		fmt.Print(os.Getppid())
	case "describe":
		describe()
		os.Exit(3)
	case "count":
		for i := range 2000 {
			fmt.Println(i)
		}
	case "die":
		syscall.Kill(os.Getpid(), syscall.SIGKILL)
	case "end-parent":
		if parent := os.Getppid(); parent > 1 {
			syscall.Kill(parent, syscall.SIGKILL)
		}
	case "meet":
		if err := meet(); err != nil {
			log.Fatal(err)
		}
	}
}

// describe prints what the process has inherited.
func describe() {
	fmt.Println(os.Getuid(), os.Getgid(), syscall.Umask(0), slices.Sorted(slices.Values(os.Environ())))
	fmt.Println(os.Getgroups())
	fmt.Println(os.Getwd())
	fmt.Println(io.ReadAll(os.Stdin))
	fmt.Fprintln(os.Stderr, os.Args)
}

// meet returns when a second process calls it.
func meet() error {
	const address = "@meet"
	listener, err := net.Listen("unix", address)
	if err == nil {
		_, err = listener.Accept()
		return err
	}

	for err != nil { // the other process binds before it listens
		_, err = net.Dial("unix", address)
	}
	return nil
}
