//go:build !linux

package hugeheap

// Use does nothing.
func Use() {}
