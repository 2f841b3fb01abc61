package signal

import (
	"runtime"
	"syscall"
)

var labIgnored [numSig]bool

func init() {
	runtime.LabSignal = func(number int) bool {
		process(syscall.Signal(number))
		return handlers.ref[number] > 0 || labIgnored[number]
	}
}
