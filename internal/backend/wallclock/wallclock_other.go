//go:build !linux || !amd64

package wallclock

import "time"

func Check() error                 { return ErrUnsupported }
func Set(int, time.Duration) error { return ErrUnsupported }
func Used(int) (Use, error)        { return Use{}, ErrUnsupported }
