// Command build compiles a program for virtual time. `make install` uses it for the raftd that raftlab carries, and the mutation suite
// for a raftd with the flag -overlay=FILE.
//
//	go run ./internal/virtual/overlay/build OUTPUT PACKAGE [FLAGS OF GO BUILD]
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"strings"

	"raftlab/internal/virtual/overlay"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) < 3 {
		log.Fatal("usage: build OUTPUT PACKAGE [FLAGS OF GO BUILD]")
	}
	p := overlay.Program{Package: os.Args[2]}
	for _, flag := range os.Args[3:] {
		if file, is := strings.CutPrefix(flag, "-overlay="); is { // go build takes only one
			p.Replace = replaced(file)
		} else {
			p.Flags = append(p.Flags, flag)
		}
	}
	if err := overlay.Build(context.Background(), p, os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func replaced(file string) map[string]string {
	var list struct{ Replace map[string]string }
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &list)
	}
	if err != nil {
		log.Fatal(err)
	}
	return list.Replace
}
