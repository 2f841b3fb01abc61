//go:build !linux

package overlay

import (
	"os"
	"syscall"

	"raftlab/internal/virtual/wire"
)

// Start refuses, so no Process exists on this platform.
func Start(string, []string, []string, func(*wire.Page)) (*Process, error) { return nil, Supported() }

func (p *Process) Await() error                     { return Supported() }
func (p *Process) Continue() error                  { return Supported() }
func (p *Process) End(syscall.Signal) (int, []byte) { return 0, nil }
func (p *Process) File(int) (*os.File, error)       { return nil, Supported() }
func (p *Process) Executable() string               { return "" }
