package client

import (
	"crypto/rand"
	"encoding/base32"
	"encoding/binary"
	"io"
	"sync"
)

// random reads Config.Random.
type random struct {
	mu     sync.Mutex
	source io.Reader
}

// bytes falls back on crypto/rand, which never fails, because a name that is used twice would lose a write.
func (r *random) bytes() []byte {
	b := make([]byte, 16)
	if r.source != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		_, err := io.ReadFull(r.source, b)
		if err == nil {
			return b
		}
	}
	_, _ = rand.Read(b)
	return b
}

var nameEncoding = base32.StdEncoding.WithPadding(base32.NoPadding)

func (r *random) name() string { return nameEncoding.EncodeToString(r.bytes()) }

func (r *random) below(n int64) int64 { return int64(binary.BigEndian.Uint64(r.bytes()) % uint64(n)) }
