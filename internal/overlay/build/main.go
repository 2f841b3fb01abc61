// Command build compiles a program for virtual time. `make install` uses it for the raftd that raftlab carries.
//
//	go run ./internal/overlay/build OUTPUT PACKAGE [FLAGS OF GO BUILD]
package main

import (
	"context"
	"log"
	"os"

	"raftlab/internal/overlay"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) < 3 {
		log.Fatal("usage: build OUTPUT PACKAGE [FLAGS OF GO BUILD]")
	}
	if err := overlay.Build(context.Background(), overlay.Program{Package: os.Args[2], Flags: os.Args[3:]}, os.Args[1]); err != nil {
		log.Fatal(err)
	}
}
