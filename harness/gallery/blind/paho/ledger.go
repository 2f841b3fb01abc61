// The ledger is a shared folder in which each service notes what it does. The invariants compare it with the levels of QoS in
// section 4.3 of MQTT 3.1.1, to which the doc comment of Client refers, and with the doc comments of FileStore and Token.

package main

import (
	"cmp"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

var (
	process = now() // tells the processes of a service apart
	counter atomic.Int64
	ledger  *os.File
)

func now() int64 { return time.Now().UnixMilli() }

func newID() string { return fmt.Sprint(process%1e8, "-", counter.Add(1)) }

func openLedger(role string) {
	var err error
	ledger, err = os.OpenFile("/ledger/"+role, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		log.Fatal(err)
	}
	record("started", role, "-")
}

func record(kind, who, id string) {
	_, err := fmt.Fprintln(ledger, now(), process, kind, who, id)
	if err != nil {
		log.Fatal(err)
	}
}

type entry struct {
	time, process int64
	who, id       string
}

// history has the entries of each kind, in the order of time.
type history map[string][]entry

func readLedger() history {
	h := history{}
	files, _ := filepath.Glob("/ledger/*")
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			log.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			f := strings.Fields(line)
			if len(f) == 5 && strings.HasSuffix(line, "\n") {
				h[f[2]] = append(h[f[2]], entry{number(f[0]), number(f[1]), f[3], f[4]})
			}
		}
	}
	for _, entries := range h {
		slices.SortStableFunc(entries, func(a, b entry) int { return cmp.Compare(a.time, b.time) })
	}
	return h
}

func number(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

// byID returns the first entry of a kind for each id.
func (h history) byID(kind string) map[string]entry {
	first := map[string]entry{}
	for _, e := range slices.Backward(h[kind]) {
		first[e.id] = e
	}
	return first
}

// wipes counts the kills of the broker, after which it had no sessions, up to a time.
func (h history) wipes(until int64) (count int) {
	for _, e := range h["wiped"] {
		if e.time <= until {
			count++
		}
	}
	return count
}

// check prints what breaks an invariant.
func check(invariant string) {
	h := readLedger()
	switch invariant {
	case "wrong":
		h.wrong()
	case "confirmed", "stored":
		h.lost(invariant)
	case "calls":
		h.hanging("call")
	case "tokens":
		h.hanging("token")
	}
}

// wrong allows a second delivery after a kill of the broker, and to another process of the collector.
func (h history) wrong() {
	for _, e := range h["damaged"] {
		fmt.Println(e.who, "has received a message that nobody has sent:", e.id)
	}
	sent := h.byID("sent")
	last := map[string]entry{}
	for _, e := range h["received"] {
		again := last[e.id].process == e.process
		if again && strings.Contains(e.id, "/q2/") && h.wipes(sent[e.id].time) == h.wipes(e.time) {
			fmt.Println(e.id, "has arrived twice")
		}
		last[e.id] = e
	}
}

// lost judges only persistent sessions, and only messages that a kill has not taken from the broker or from a MemoryStore.
func (h history) lost(kind string) {
	sent, failed, received := h.byID("sent"), h.byID("failed"), h.byID("received")
	for _, e := range h[kind] {
		name, _, _ := strings.Cut(e.id, "/")
		_, arrived := received[e.id]
		_, refused := failed[e.id]
		if arrived || refused || name != "files" && name != "memory" {
			continue
		}
		began := sent[e.id].time
		era := h.wipes(began)
		subscribed := slices.ContainsFunc(h["subscribed"], func(s entry) bool {
			return s.who == "col-"+name && s.time < began && h.wipes(number(s.id)) == era
		})
		next := slices.IndexFunc(h["received"], func(r entry) bool {
			return r.who == "col-"+name && sent[r.id].time > e.time+1000
		})
		due := now() // the time by which the message would have arrived
		if kind == "confirmed" && next >= 0 {
			due = h["received"][next].time
		}
		restarted := slices.ContainsFunc(h["started"], func(s entry) bool {
			return s.who == "collector" && s.time > began && s.time < due
		})
		if subscribed && h.wipes(due) == era && (name == "files" || !restarted) {
			fmt.Println(e.id, "was", kind, "but has not arrived")
		}
	}
}

// hanging prints the calls or tokens for which a running process waits.
func (h history) hanging(kind string) {
	running := map[string]int64{}
	for _, e := range h["started"] {
		running[e.who] = e.process
	}
	ended := h.byID(kind + "-ends")
	for _, e := range h[kind+"-waits"] {
		_, done := ended[e.id]
		if !done && (e.process == running["sensor"] || e.process == running["collector"]) {
			fmt.Println(e.who, "still waits for the", kind, e.id)
		}
	}
}
