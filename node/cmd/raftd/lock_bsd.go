//go:build unix && !linux

package main

import "syscall"

// dieWithParent leaves everything to the guard.
func dieWithParent(*syscall.SysProcAttr) {}
