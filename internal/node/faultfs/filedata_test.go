package faultfs

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestFileDataBehavesLikeASliceAndLeavesItsCopiesAlone(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	place := func() int { return max(0, random.IntN(6)*SectorSize+random.IntN(3)*(random.IntN(200)-100)) }
	resized := func(b []byte, size int) []byte { return slices.Concat(b, make([]byte, size))[:size] }

	var c fileData
	var want []byte
	for step := range 5000 {
		earlier := slices.Clone(c)
		wantEarlier := slices.Clone(want)

		off := place()
		b := bytes.Repeat([]byte{byte(random.IntN(3))}, place())
		if random.IntN(4) == 0 {
			c.resize(int64(off))
			want = resized(want, off)
		} else if c.write(b, int64(off)); len(b) > 0 {
			want = resized(want, max(len(want), off+len(b)))
			copy(want[off:], b)
		}
		clear(b)

		from := min(place(), len(want))
		got := make([]byte, len(want)+1)
		got = got[:c.read(got, int64(from))]
		if c.size() != int64(len(want)) || !bytes.Equal(got, want[from:]) {
			t.Fatalf("step %d: the content has %d bytes, want %d, or differs after the offset %d", step, c.size(), len(want), from)
		}
		if !bytes.Equal(slices.Concat(earlier...), wantEarlier) {
			t.Fatalf("step %d has changed an earlier copy", step)
		}
	}
}
