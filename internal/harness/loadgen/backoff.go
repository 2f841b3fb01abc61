package loadgen

import "time"

// After patientAfter operations in a row without a success, clients slow down to patientRate operations per second in all. In a long outage, each
// pauses for a twentieth of its length so far. backOffMax is below the usual timeout, so a client tries all nodes as soon as if they did not answer.
const (
	patientAfter = 3
	patientRate  = 300
	patientMax   = 250 * time.Millisecond
	backOffMax   = 800 * time.Millisecond
)

// backOff returns the shortest time from the start of the last operation to the next one. An operation at a node that is down fails at once,
// so a high rate would take the processor from the nodes just when they start again.
func (w *worker) backOff() time.Duration {
	if w.failed < patientAfter {
		return 0
	}
	return max(min(patientMax, time.Duration(w.load.config.Clients)*time.Second/patientRate), min(backOffMax, time.Since(w.failing)/20))
}
