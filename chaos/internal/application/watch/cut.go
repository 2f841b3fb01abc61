package watch

import "time"

// During a cut, TCP doubles its pause before each retransmission (RFC 6298, section 5.5). So a connection of a correct application may stay
// silent after the heal for as long as the cut has lasted.

// retransmitMax is TCP_RTO_MAX of Linux.
const retransmitMax = 2 * time.Minute

// HealedCut is Healed for a fault that has dropped packets for so long. No verdict comes before TCP has sent them again, unless the user
// has set the bound.
func (w *Watch) HealedCut(lasted time.Duration) {
	w.Healed()

	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.ownBound {
		w.resent = later(w.resent, w.healed.Add(min(lasted, retransmitMax)))
	}
}
