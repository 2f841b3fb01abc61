package proxy

import (
	"context"
	"testing"
	"testing/synctest"
)

// fill adds chunks of one size until the queue blocks, and returns their number.
func fill(t *testing.T, q *queue, size int) (added int) {
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer q.close()
		for added = 1; q.add(ctx, chunk{bytes: append(make([]byte, size-1), byte(added))}) == nil; added++ {
		}
	}()
	synctest.Wait()
	cancel()
	synctest.Wait()
	return added
}

func TestADelayedLinkHoldsBytesHoweverSmallItsMessagesAre(t *testing.T) {
	for size, want := range map[int]int{128: 8192, chunkBytes: 64} {
		synctest.Test(t, func(t *testing.T) {
			q := newQueue()
			if added := fill(t, q, size); added != want {
				t.Errorf("the sender blocked after %d messages of %d bytes, want %d", added, size, want)
			}
			taken := 0
			for c := range q.all {
				if taken++; c.bytes[size-1] != byte(taken) {
					t.Fatalf("message %d is out of order", taken)
				}
			}
			if taken != want {
				t.Errorf("%d of %d messages arrived", taken, want)
			}
		})
	}
}
