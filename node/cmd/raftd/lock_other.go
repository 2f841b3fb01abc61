//go:build !unix

package main

import (
	"errors"
	"io"
	"os"
	"os/exec"

	"raftlab/node/client"
)

var errNoGroups = errors.New("raftd lock needs process groups, which this system lacks")

var forwarded []os.Signal

type guard struct{}

func endsWait(os.Signal) bool                                    { return true }
func startGuard() (*guard, error)                                { return nil, errNoGroups }
func runGuard(io.Reader) error                                   { return errNoGroups }
func (*guard) dismiss()                                          {}
func (*locker) passInterrupt()                                   {}
func (*locker) supervise(*exec.Cmd, *client.Lease, *guard) error { return errNoGroups }
