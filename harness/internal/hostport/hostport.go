// Package hostport starts containers for which the Docker engine chooses the published ports.
package hostport

import "strings"

const triesMax = 4

// Retry calls `start` again while the engine chooses ports that are taken. Engine 20.10 counts the ports of each address by themselves
// (ipMap in libnetwork's portallocator), so those of 127.0.0.1 run into those of 0.0.0.0. It gives up after ten
// (maxAllocatePortAttempts), and the next start goes on from there.
func Retry(start func() error) (err error) {
	for range triesMax {
		err = start()
		if err == nil || !strings.Contains(err.Error(), "bind: address already in use") {
			break
		}
	}
	return err
}
