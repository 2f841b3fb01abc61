package virtual

import (
	"slices"
	"time"
)

// rateChange is a moment from which the clocks of a program run at another rate. Its times are nanoseconds since 1970.
type rateChange struct {
	labTime, nodeTime int64
	rate              int64
}

// nodeTime returns what the monotonic clock of the node shows at a time of the lab.
func (c *clock) nodeTime(at time.Time) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()

	for _, change := range slices.Backward(c.rates) {
		if since := at.UnixNano() - change.labTime; since >= 0 {
			return change.nodeTime + since*change.rate
		}
	}
	return at.UnixNano()
}

// labTime returns the first time of the lab at which the clock of the node has reached a reading.
func (c *clock) labTime(reading int64) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()

	for _, change := range slices.Backward(c.rates) {
		if since := reading - change.nodeTime; since >= 0 {
			return time.Unix(0, change.labTime+(since+change.rate-1)/change.rate)
		}
	}
	return time.Unix(0, reading)
}

func (c *clock) setRate(at time.Time, rate int) {
	change := rateChange{labTime: at.UnixNano(), nodeTime: c.nodeTime(at), rate: int64(rate)}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.rates = append(c.rates, change)
}
