//go:build !unix

package main

import (
	"errors"
	"os"

	"raftlab/node/client"
)

var errNoGroups = errors.New("raftd lock needs process groups, which this system lacks")

var forwarded []os.Signal

func endsWait(os.Signal) bool                                             { return true }
func runGuard([]string) error                                             { return errNoGroups }
func (*locker) passInterrupt()                                            {}
func (*locker) supervise(string, []string, []string, *client.Lease) error { return errNoGroups }
