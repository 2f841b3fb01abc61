//go:build !linux

package disk

import (
	"fmt"
	"io"
)

func command(_ []string, _, stderr io.Writer) int {
	fmt.Fprintln(stderr, "disk: disk faults are supported on Linux only")
	return 3
}
