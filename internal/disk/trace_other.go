//go:build linux && !amd64

package disk

import "fmt"

func (*Disk) Trace(int) error {
	return fmt.Errorf("%w: the calls of a running process can fail only on amd64 processors", ErrUnsupported)
}
