//go:build old

package main

func init() { build = "old" }
