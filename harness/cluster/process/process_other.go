//go:build !linux

package process

import (
	"context"
	"fmt"
	"runtime"
	"syscall"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// supported returns an error, because this operating system has no /proc, and cannot kill the nodes when the lab is killed.
func supported() error {
	return fmt.Errorf("process: local processes need Linux, this is %s; use containers: %w", runtime.GOOS, harness.ErrUnsupported)
}

func (p *process) probe(context.Context) (harness.Probe, error) { return harness.Probe{}, supported() }

func (p *process) state(context.Context) (harness.Probe, error) { return harness.Probe{}, supported() }

func outlivers(string) []int { return nil }

func marked(string) []int { return nil }

// namespaces is a placeholder, because only Linux has network namespaces.
type namespaces struct {
	control.Networker
	control.Shaper
}

func newNamespaces() (*namespaces, error)                       { return nil, supported() }
func (*namespaces) add(string) (string, error)                  { return "", supported() }
func (*namespaces) enter(_ string, s harness.Spec) harness.Spec { return s }
func (*namespaces) close()                                      {}

func inOwnMounts(*syscall.SysProcAttr) {} // never called, because supported returns an error
