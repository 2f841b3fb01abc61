// Package programfile writes programs and scripts while other goroutines start processes, as parallel tests do.
package programfile

import (
	"os"
	"syscall"
)

// Write writes a file that its owner can execute at once.
//
// Linux refuses to execute a file that is open for writing (ETXTBSY in execve(2)), and a child has all descriptors of its parent
// between fork and exec. So no fork may happen while the file is open. Each fork of Go takes syscall.ForkLock for writing.
func Write(path, content string) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()

	return os.WriteFile(path, []byte(content), 0o700)
}
