package chaos

import (
	"time"

	"raftlab/chaos/fault"
	"raftlab/harness"
)

// backOff returns how much longer connections between nodes stand still because of cuts of links or of power that are healed.
func (p *run) backOff() time.Duration {
	if c, ok := p.Cluster.(harness.Retransmitter); ok {
		return max(0, time.Until(c.Retransmitted()))
	}
	return 0
}

// resentAt returns fault.Record.ResentAt for a fault that has just been healed.
func (p *run) resentAt(f fault.Fault) time.Duration {
	dropsPackets := f.Kind.Type().Impact.Cut != nil || f.Kind == fault.PowerCut || f.Kind == fault.BitFlip || f.Kind == fault.Chain
	if left := p.backOff(); left > 0 && dropsPackets {
		return p.recorder.Now() + left
	}
	return 0
}
