package docker

import "strings"

const portTriesMax = 4

// retryTakenPorts calls `start` again while the engine chooses ports that are taken. Engine 20.10 counts the ports of each address by themselves
// (ipMap in libnetwork's portallocator), so those of 127.0.0.1 run into those of 0.0.0.0. It gives up after ten
// (maxAllocatePortAttempts), and the next start goes on from there.
func retryTakenPorts(start func() error) (err error) {
	for range portTriesMax {
		err = start()
		if err == nil || !strings.Contains(err.Error(), "bind: address already in use") {
			break
		}
	}
	return err
}
