package kvdtest

import (
	"fmt"
	"time"

	"raftlab/internal/harness/control"
)

var toPrimary = control.Link{From: "n2", To: "n1"}

func (f fixture[C]) passed(s control.Shaping) control.Passed {
	f.Helper()
	passed, err := s.Passed(f.Context())
	f.must(err)
	return passed[toPrimary]
}

func holdAndRelease(f fixture[Cluster]) {
	f.put("n2", "old")
	held, err := f.c.Shape(f.Context(), []control.Link{toPrimary}, control.Shape{Hold: true})
	f.must(err)
	f.silent("n2")
	f.eventually(func() error {
		if p := f.passed(held); p.Packets == 0 || p.Released > 0 {
			return fmt.Errorf("the held link has the counters %+v; want packets, none of them released", p)
		}
		return nil
	})
	f.must(held.Heal(f.Context()))
	f.get("n2", "old")
}

func growDelay(f fixture[Cluster]) {
	f.put("n2", "v")
	const full, reached = time.Minute, 30 * time.Millisecond
	slow, err := f.c.Shape(f.Context(), []control.Link{toPrimary}, control.Shape{Delay: full, Grow: 20 * full})
	f.must(err)
	f.eventually(func() error {
		f.get("n2", "v") // fails with the full delay
		if p := f.passed(slow); p.Longest < reached {
			return fmt.Errorf("the longest delay is %v, want at least %v", p.Longest, reached)
		}
		return nil
	})
	f.must(slow.Heal(f.Context()))
}
