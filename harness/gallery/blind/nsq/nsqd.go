// "Features & Guarantees": nsqd keeps its messages through a clean shutdown only. This file starts nsqd, and notes how it has ended.

package main

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"
)

func runNSQD(flags []string) {
	name, err := os.Hostname()
	must(err)
	flags = append(flags,
		"--data-path=/data",
		"--lookupd-tcp-address=lookupd1:4160",
		"--lookupd-tcp-address=lookupd2:4160",
		"--msg-timeout=3s",
		"--sync-timeout=1s",
	)
	nsqd := exec.Command("/nsqd", flags...)
	nsqd.Stdout = os.Stdout
	nsqd.Stderr = os.Stderr
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	note("started", name, "-")
	must(nsqd.Start())
	go func() {
		nsqd.Process.Signal(<-signals)
		for range 9 { // a pause counts as one second; Docker kills after ten
			time.Sleep(time.Second)
		}
		note("bad-stop", name, "still-runs-after-9s")
	}()
	nsqd.Wait()
	code := nsqd.ProcessState.ExitCode()
	switch {
	case code == 0:
		note("stopped", name, "-")
	case code > 0:
		note("bad-stop", name, fmt.Sprint("exit-code-", code))
	default:
		code = 128 + int(nsqd.ProcessState.Sys().(syscall.WaitStatus).Signal())
	}
	os.Exit(code)
}
