package node

import "time"

const memoryCheckEvery = time.Second

// watchMemory logs when the state comes near its limit, so that an operator can act before the leader refuses commands. The two
// thresholds differ, so that a state near one of them does not fill the log.
func (n *Node) watchMemory(machine SizedMachine) {
	every := time.NewTicker(memoryCheckEvery)
	defer every.Stop()
	for warned := false; ; {
		status := n.Status()
		bytesMax := status.StateBytesMax
		switch used, applied := machine.StateBytes(); {
		case !warned && used >= bytesMax/10*8:
			warned = true
			n.logger.Warn("data has reached 80% of its memory limit; at 100%, writes that add data are rejected: delete data, or give all nodes more memory",
				"bytes", used, "limit", bytesMax, "limit_of", status.LeastMemory)
		case warned && applied > 0 && used < bytesMax/10*7:
			warned = false
			n.logger.Info("data is well below its memory limit again", "bytes", used, "limit", bytesMax)
		}
		select {
		case <-every.C:
		case <-n.stop:
			return
		}
	}
}
