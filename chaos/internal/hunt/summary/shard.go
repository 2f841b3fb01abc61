package summary

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"raftlab/chaos/internal/generate/ledger"
)

// Shard is one of several hunts that divide a list. The zero value has the whole list. It is the value of a flag.
type Shard struct {
	Number int // from 1
	Count  int
}

const shardsMax = 1000

// Has reports whether an entry belongs to the shard. Only its name decides, so the shards agree even if their lists differ.
func (s Shard) Has(e ledger.Entry) bool { return s.HasName(e.Name()) }

// HasName is like Has, for anything that shards divide.
func (s Shard) HasName(name string) bool {
	sum := sha256.Sum256([]byte(name))
	return s.Count == 0 || binary.BigEndian.Uint32(sum[:])%uint32(s.Count) == uint32(s.Number-1)
}

// FirstSeed keeps shards with the same seed from drawing the same runs after their lists.
func (s Shard) FirstSeed() uint64 { return uint64(s.Number) << 24 }

func (s Shard) String() string {
	if s.Count == 0 {
		return ""
	}
	return fmt.Sprintf("%d/%d", s.Number, s.Count)
}

// Set implements pflag.Value.
func (s *Shard) Set(text string) error {
	before, after, _ := strings.Cut(text, "/")
	number, badNumber := strconv.Atoi(before)
	count, badCount := strconv.Atoi(after)
	if errors.Join(badNumber, badCount) != nil || number < 1 || number > count || count > shardsMax {
		return fmt.Errorf("expected N/M, such as 2/4 for the second of four shards (at most %d)", shardsMax)
	}

	*s = Shard{Number: number, Count: count}
	return nil
}

// Type implements pflag.Value.
func (*Shard) Type() string { return "N/M" }
