package disk

import (
	"errors"
	"testing"

	"raftlab/internal/disk/diskfault"
)

// The heal may ask twice before it starts the node. To put back all files would take from the node what it has written since the damage.
func TestTheRepairOfAnEndedNodeIsPartOfItsNextStart(t *testing.T) {
	d := newDisk()
	must(t, d.mem.MkdirAll(memDir(0)))
	f, err := d.mem.Create(memFile(0, "log"))
	must(t, err)
	_, err = f.WriteAt([]byte("old"), 0)
	must(t, err)
	d.undamaged = d.mem.Fork()
	done, err := d.damage(diskfault.Damage{Kind: diskfault.FlipBit}, nil)
	must(t, err)
	d.counts.Damages = append(d.counts.Damages, done)
	_, err = f.WriteAt([]byte(" new"), 3)
	must(t, errors.Join(err, d.Repair(), d.Repair()))
	d.Mount(Owner{})
	if got, _, err := readStored(d.mem, memFile(0, "log")); err != nil || string(got) != "old new" {
		t.Errorf("the file contains %q (%v), and the damage is %+v", got, err, d.counts.Damages)
	}
}
