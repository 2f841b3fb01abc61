//go:build !unix

package main

import "io"

// readerHasEnded returns false, because on this system only a write tells it.
func readerHasEnded(io.Writer) bool { return false }
