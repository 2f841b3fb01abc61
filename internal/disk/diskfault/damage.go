package diskfault

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
)

// Files describes the files of a disk, by their names. Each function passes the content of its file to `use`, in the order of the offsets.
// It may leave out zeros.
type Files map[string]func(use func(at int64, data []byte) error) error

// content describes the bytes of a file that are not zero. A file may end with unused zeros.
type content struct {
	name       string
	bytes, end int64 // their number, and the offset after the last
	sum        [sha256.Size]byte
}

func (files Files) content(name string) (content, error) {
	c, sum := content{name: name}, sha256.New()
	err := files[name](func(at int64, data []byte) error {
		data = bytes.TrimRight(data, "\x00")
		if len(data) > 0 {
			c.bytes += int64(len(data) - bytes.Count(data, []byte{0}))
			c.end = at + int64(len(data))
			fmt.Fprint(sum, at, len(data))
			sum.Write(data)
		}
		return nil
	})
	sum.Sum(c.sum[:0])
	return c, err
}

// contents returns the files that have content and match the pattern, sorted by name.
func (files Files) contents(pattern string) (all []content, err error) {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if !Matches(pattern, name) {
			continue
		}
		c, err := files.content(name)
		if err != nil {
			return nil, err
		}
		if c.bytes > 0 {
			all = append(all, c)
		}
	}
	return all, nil
}

// RandomBit chooses a bit in a byte that is not zero. The name of its file is empty if there is no such byte.
func (files Files) RandomBit(random *rand.Rand) (Flip, error) {
	all, err := files.contents("")
	if err != nil || len(all) == 0 {
		return Flip{}, err
	}
	return files.randomBit(all, random)
}

func (files Files) randomBit(among []content, random *rand.Rand) (Flip, error) {
	var total int64
	for _, c := range among {
		total += c.bytes
	}
	n := random.Int64N(total)
	for n >= among[0].bytes {
		n, among = n-among[0].bytes, among[1:]
	}
	flip := Flip{File: among[0].name, Bit: random.IntN(8)}
	err := files[flip.File](func(at int64, data []byte) error {
		for i := 0; i < len(data) && n >= 0; i++ {
			if data[i] != 0 {
				flip.Offset, n = at+int64(i), n-1
			}
		}
		return nil
	})
	return flip, err
}

// Plan chooses what a disk must do to its files. The result names no file if none can be damaged. Only OldCopy needs the older files.
func (q Damage) Plan(files, older Files) (Damaged, error) {
	all, err := files.contents(q.File)
	if err != nil || len(all) == 0 {
		return Damaged{}, err
	}
	var sizes []int64
	for _, c := range all {
		sizes = append(sizes, c.bytes)
	}
	random := rand.New(rand.NewPCG(q.Seed, 0))
	chosen := all[q.Choose(sizes, random)]
	switch q.Kind {
	case FlipBit:
		flip, err := files.randomBit([]content{chosen}, random)
		return Damaged{Files: []string{chosen.name}, Offset: flip.Offset, Bit: flip.Bit}, err
	case CutTail:
		cut := 1 + random.Int64N(min(max(q.Bytes, 1), chosen.end))
		return Damaged{Files: []string{chosen.name}, Offset: chosen.end - cut, Bytes: cut}, nil
	case OldCopy:
		return q.planOldCopy(all, older, random)
	}
	return Damaged{}, fmt.Errorf("diskfault: the damage %q is unknown", q.Kind)
}

// planOldCopy names all files that have changed, or with a pattern, one of those that have an older copy.
func (q Damage) planOldCopy(all []content, older Files, random *rand.Rand) (Damaged, error) {
	old, err := older.contents(q.File)
	if err != nil {
		return Damaged{}, err
	}
	var changed []string
	for _, c := range all {
		if !slices.Contains(old, c) && (q.File == "" || older[c.name] != nil) {
			changed = append(changed, c.name)
		}
	}
	if q.File != "" && len(changed) > 0 {
		changed = []string{changed[random.IntN(len(changed))]}
	}
	return Damaged{Files: changed}, nil
}
