//go:build linux

package disk

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"

	"raftlab/internal/disk/diskfault"
	"raftlab/internal/disk/undone"
)

// Cut simulates a power cut: it removes data that was not fsynced. Call Cut after the process that uses the disk has ended. The
// disk cannot be used after Cut.
func (d *Disk) Cut(c diskfault.PowerCut) error {
	if !slices.Contains([]string{"none", "some", "all"}, c.Keep) {
		return fmt.Errorf("disk: keep %q is unknown; use none, some or all", c.Keep)
	}
	d.release()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.counters.Cuts++
	d.counters.LastCut = nil
	rng := rand.New(rand.NewPCG(c.Seed, 0))
	var err error
	if c.Keep != "all" {
		err = errors.Join(d.loseSectors(c.Keep == "some", rng), d.loseNames(c, rng))
	}
	for range c.Flip {
		err = errors.Join(err, d.flip(c.In, rng))
	}
	return err
}

type unsynced struct {
	sector
	n  *inode
	at int64 // number of the sector in the file
}

func (d *Disk) unsynced() (all []unsynced) {
	for _, ino := range slices.Sorted(maps.Keys(d.inodes)) { // sorted, so that a seed always selects the same sectors
		n := d.inodes[ino]
		sectors := maps.Clone(n.dirty)
		for at, s := range n.syncing { // this fsync has not finished, so a power cut restores the content from before the fsync
			sectors[at] = sector{s.durable, s.syncFailed || sectors[at].syncFailed}
		}
		for _, at := range slices.Sorted(maps.Keys(sectors)) {
			all = append(all, unsynced{sectors[at], n, at})
		}
	}
	return all
}

// loseSectors decides which unsynced sectors survive, and restores the durable content of the other sectors.
func (d *Disk) loseSectors(some bool, rng *rand.Rand) error {
	all := d.unsynced()
	kept := map[*inode][]int64{}
	files := map[string]int{}
	var err error
	survives := survivors(some, len(all), rng)
	for i, u := range all {
		if survives[i] && !u.syncFailed {
			kept[u.n] = append(kept[u.n], u.at)
		} else {
			before := d.counters.Lost
			err = errors.Join(err, d.lose(u))
			files[filepath.Base(nameOf(u.n.file)())] += int(d.counters.Lost - before)
		}
	}
	d.counters.LastCut = undone.Bytes(files)

	for _, n := range d.inodes {
		err = errors.Join(err, d.resize(n, kept[n]))
		d.counters.KeptSec += uint64(len(kept[n]))
	}
	return err
}

// survivors decides at random which of n sectors survive the power cut. If `some` is false, no sector survives.
func survivors(some bool, n int, rng *rand.Rand) []bool {
	draw := make([]bool, n)
	if !some || n < 2 {
		return draw
	}
	count, order := 1+rng.IntN(n-1), rng.Perm(n)
	if rng.IntN(2) == 0 {
		slices.Sort(order) // as if the disk had written the sectors in order until the power failed
	}
	for _, i := range order[:count] {
		draw[i] = true
	}
	return draw
}

func (d *Disk) lose(u unsynced) error {
	now := make([]byte, SectorSize)
	k, err := u.n.file.ReadAt(now, u.at*SectorSize)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	d.counters.LostSec++
	if u.syncFailed {
		d.counters.LostFailed++
	}
	for i := range SectorSize {
		before, present := i < len(u.durable), i < k
		if before != present || before && u.durable[i] != now[i] {
			d.counters.Lost++
		}
	}
	back := make([]byte, max(len(u.durable), k)) // zeros fill the rest of the sector; resize removes those after the end of the file
	copy(back, u.durable)
	_, err = u.n.file.WriteAt(back, u.at*SectorSize)
	return err
}

// resize sets the size of a file after the power cut: the durable size, unless surviving sectors require another size.
func (d *Disk) resize(n *inode, kept []int64) error {
	st, err := stat(n.file)
	if err != nil {
		return err
	}
	size, truncated := n.size, n.truncated
	if n.syncing != nil {
		size, truncated = n.sizeBefore, truncated || n.truncatedBefore
	}
	if truncated && len(kept) > 0 && st.Size < size {
		size = st.Size // if unsynced sectors survive, the unsynced truncation survives too
	}
	for _, s := range kept {
		size = max(size, min((s+1)*SectorSize, st.Size))
	}
	return n.file.Truncate(size)
}

// loseNames reverts unsynced changes of file names. If a change survives the power cut, all earlier changes survive too, as in the
// journal of a file system.
func (d *Disk) loseNames(c diskfault.PowerCut, rng *rand.Rand) error {
	keep := 0
	if c.Keep == "some" {
		keep = rng.IntN(len(d.names) + 1)
	}
	for c.Journal && keep < len(d.names) && d.names[keep].journaled {
		keep++
	}

	for _, s := range d.names[keep:] {
		text := undone.Name(s.name, s.newName)
		if s.created {
			text = undone.Name("", s.name)
		}
		d.counters.LastCut = append(d.counters.LastCut, text)
	}

	var err error
	for _, s := range slices.Backward(d.names[keep:]) {
		err = errors.Join(err, s.undo())
		d.counters.LostNames++
	}
	d.names = d.names[:keep]
	return err
}

// flip inverts a bit in a random byte that is not zero.
func (d *Disk) flip(suffix string, rng *rand.Rand) error {
	files, err := filesIn(d.Files(), suffix)
	if err != nil {
		return err
	}
	flip, err := files.RandomBit(rng)
	if err != nil {
		return err
	}
	if flip.File == "" {
		return fmt.Errorf("disk: cannot flip a bit, because no file %q contains data", "*"+suffix)
	}
	return d.flipBit(flip)
}
