package faultfs

import (
	"math/rand/v2"
	"strings"
	"testing"
)

func TestAPowerCutCountsTheSectorsOfAFailedSync(t *testing.T) {
	counts := map[int]bool{}
	for seed := range uint64(30) {
		rng := rand.New(rand.NewPCG(seed, 0))
		m := durable(t, strings.Repeat("o", 2*SectorSize))
		f, err := m.OpenWrite("f")
		if err != nil {
			t.Fatal(err)
		}
		_, err = f.WriteAt([]byte(strings.Repeat("n", 2*SectorSize)), 0)
		if err != nil {
			t.Fatal(err)
		}
		f.(*memFile).FailSync(rng)
		m.WriteBack()

		lost := m.CutPower(PowerCut{}, rng)
		old := strings.Count(contentOf(t, m), "o")
		if lost.Bytes != old || lost.Sectors != old/SectorSize || lost.FailedSync != lost.Sectors {
			t.Errorf("seed %d: %d old bytes are back, and the power cut reports %+v", seed, old, lost)
		}
		counts[lost.Sectors] = true
	}

	if len(counts) != 3 {
		t.Errorf("the seeds have lost these numbers of sectors: %v; want 0, 1 and 2", counts)
	}
}

func TestWithAJournalTheSyncOfAResizedFileSavesEarlierNames(t *testing.T) {
	for text, isSaved := range map[string]bool{"new": false, "longer": true} {
		m := durable(t, "old")
		_, err := m.Create("snapshot")
		if err != nil {
			t.Fatal(err)
		}
		f, err := m.OpenWrite("f")
		if err != nil {
			t.Fatal(err)
		}
		_, err = f.WriteAt([]byte(text), 0)
		if err != nil || f.Sync() != nil {
			t.Fatal(err)
		}

		lost := m.CutPower(PowerCut{Journal: true}, rand.New(rand.NewPCG(1, 0)))
		if (lost.Names == 0) != isSaved {
			t.Errorf("after %q has replaced \"old\" in another file, the power cut has undone %d names", text, lost.Names)
		}
	}
}
