package sysrand

import "runtime"

func labRead(b []byte) bool {
	runtime.LabRandom(b)
	return true
}
