package control

import "time"

type Interval struct {
	From time.Duration `json:"from_ns"`
	To   time.Duration `json:"to_ns"` // zero until the interval ends
}
