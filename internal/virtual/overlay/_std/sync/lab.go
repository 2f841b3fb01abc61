package sync

import "runtime"

// A Pool is a plain stack, which the garbage collector never empties.
func (p *Pool) labPut(x any) {
	if x != nil && len(p.lab) < 256 {
		p.lab = append(p.lab, x)
	}
}

func (p *Pool) labGet() (x any) {
	if last := len(p.lab) - 1; last >= 0 {
		x, p.lab[last], p.lab = p.lab[last], nil, p.lab[:last]
	} else if p.New != nil {
		x = p.New()
	}
	return x
}

func labPreempt() { runtime.LabPreempt() }
