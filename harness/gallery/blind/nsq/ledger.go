// The ledger is a file on a shared volume in which all services note what they have done. The invariants read it.

package main

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"time"
)

const ledgerPath = "/ledger/events"

type event struct {
	second  int64
	kind    string
	place   string // an nsqd or a channel
	subject string
}

var ledger = sync.OnceValue(func() *os.File {
	file, err := os.OpenFile(ledgerPath, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	must(err)
	return file
})

func note(kind, place string, subjects ...string) {
	var lines []byte
	for _, subject := range subjects {
		lines = fmt.Appendln(lines, time.Now().Unix(), kind, place, subject)
	}
	_, err := ledger().Write(lines)
	must(err)
}

func events() []event {
	ledger()
	text, err := os.ReadFile(ledgerPath)
	must(err)
	var all []event
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		if len(words) != 4 || !strings.HasSuffix(line, "\n") {
			continue
		}
		e := event{kind: words[1], place: words[2], subject: words[3]}
		fmt.Sscan(words[0], &e.second)
		all = append(all, e)
	}
	return all
}

// lastKills returns for each nsqd the index of its last start that followed an unclean shutdown.
func lastKills(all []event) map[string]int {
	kills := map[string]int{}
	running := map[string]bool{}
	for i, e := range all {
		switch e.kind {
		case "started":
			if running[e.place] {
				kills[e.place] = i
			}
			running[e.place] = true
		case "stopped":
			running[e.place] = false
		}
	}
	return kills
}
