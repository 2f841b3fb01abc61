//go:build !linux

package main

func dropPackets() { panic("-fault cut needs Linux") }
