package virtual

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"raftlab/internal/sorted"
)

// Explain returns the mistake in Run that probably kept the latest cluster from its work, or nil. It needs a Backend from WithSeed.
func (b Backend) Explain() error {
	if b.latest == nil || b.latest.Load() == nil {
		return nil
	}
	c := b.latest.Load()
	return errors.Join(c.unconnected(), c.unaffected())
}

// explain returns the mistake that keeps most nodes from becoming ready, or nil.
func (c *Cluster) explain() error {
	var silent, elsewhere []string
	for _, p := range c.processes() {
		ended, exit := p.state()
		switch ports := p.host.Ports(); {
		case ended && exit == 0:
			return fmt.Errorf("virtual: the function of %s returned nil; Backend.Run must not return before its context ends", p.host.Name)
		case ended:
			return nil // the log of the node has the cause
		case len(ports) == 0:
			silent = append(silent, p.host.Name)
		case !slices.Contains(ports, port):
			elsewhere = append(elsewhere, p.host.Name)
		}
	}

	if len(silent) > 0 {
		return fmt.Errorf("virtual: %s did not listen; listen with Node.Listen(\"tcp\", Node.Address) instead of net.Listen",
			strings.Join(silent, ", "))
	}
	if len(elsewhere) > 0 {
		return fmt.Errorf("virtual: %s does not listen at its address; give Node.Address to Node.Listen", elsewhere[0])
	}
	return c.unconnected()
}

// unconnected returns an error if there are several nodes, and none of them has ever called Node.DialContext.
func (c *Cluster) unconnected() error {
	nodes := len(c.processes())
	if c.network.Dials() == 0 && nodes > 1 {
		return errors.New("virtual: no node has connected to another; connect with Node.DialContext, for example in http.Transport.DialContext, instead of a net.Dialer or http.DefaultClient")
	}
	return nil
}

// unaffected returns an error if a fault has changed a clock or a disk, but no node has ever used its clock or its disk.
func (c *Cluster) unaffected() (err error) {
	c.mu.Lock()
	members := sorted.Values(c.members)
	c.mu.Unlock()

	var skewed, read, broken, written bool
	for _, m := range members {
		m.clock.mu.Lock()
		skewed = skewed || m.clock.changed
		read = read || m.clock.used
		m.clock.mu.Unlock()

		hit, used := m.disk.Use()
		broken = broken || hit
		written = written || used
	}

	if skewed && !read {
		err = errors.New("virtual: no node has called Node.Now; clock faults do not change time.Now")
	}
	if broken && !written {
		err = errors.Join(err, errors.New("virtual: no node has written to Node.FS; disk faults and power cuts do not affect Node.Data or other real files"))
	}
	return err
}
