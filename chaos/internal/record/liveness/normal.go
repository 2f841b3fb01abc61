package liveness

import "time"

// The evidence that a healed node is not back to normal. The audit collects it, and the judge warns.
const (
	// AbnormalTries operations of one function have hung or failed at one node, in a row and over the time AbnormalFor.
	AbnormalTries = 6
	AbnormalFor   = 5 * time.Second

	// NeedlessTerms exceeds what a heal explains: a node returns with a higher term, and a preferred leader takes over again.
	NeedlessTerms = 4

	// MissedSnapshots is how many a peer has taken while a node took none. Many stores stagger them by up to one interval.
	MissedSnapshots = 4
)
