//go:build !unix

package main

import (
	"errors"
	"os"

	"raftlab/node/client"
)

var errNoGroups = errors.New("raftd lock requires process groups, which this platform lacks")

var forwarded []os.Signal

func endsWait(os.Signal) bool                                             { return true }
func runGuard([]string) error                                             { return errNoGroups }
func (*locker) passInterrupt()                                            {}
func (*locker) supervise(string, []string, []string, *client.Lease) error { return errNoGroups }
