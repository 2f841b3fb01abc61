//go:build !linux

package server

import (
	"syscall"
	"time"
)

// look returns nothing. On this system, only the context of a request tells that its client has gone.
func look(syscall.RawConn) (silent time.Duration, gone bool) { return 0, false }

// On this system, net/http watches the clients; see gone.go.
const canPeek = false

func hasEnded(syscall.RawConn) bool { return false }

func limitUnsent(syscall.RawConn, int) {}

func awaitSent(syscall.RawConn) error { return nil }
