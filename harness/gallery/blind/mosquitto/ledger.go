// The ledger is a shared folder in which each service notes what it does. The invariants compare it with "Quality of Service" in mqtt(7).
// They excuse what a kill can take from a broker: see persistence and autosave_interval in mosquitto.conf(5).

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

const (
	margin     = 1000   // ms, for the inexact time of a file
	reconnects = 15_000 // ms, in which clients and bridges renew what a killed broker has forgotten
)

var (
	process = now() // tells the processes of a service apart
	counter atomic.Int64
	ledger  *os.File
)

func now() int64 { return time.Now().UnixMilli() }

func newID() string { return fmt.Sprint(process%1e8, "-", counter.Add(1)) }

func openLedger(name string) {
	var err error
	ledger, err = os.OpenFile("/ledger/"+name, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		log.Fatal(err)
	}
}

func record(kind, who, id string, other int64) {
	_, err := fmt.Fprintln(ledger, now(), process, kind, who, id, other)
	if err != nil {
		log.Fatal(err)
	}
}

// entry is a line of the ledger. The id of a message is KIND/BROKER/VERSION/QOS/NUMBER.
type entry struct {
	time, process int64
	who, id       string
	other         int64 // a second time: of the last save, of the earliest moment for a will, or of the beginning of a session
}

type history struct {
	of   map[string][]entry // by kind, in the order of time
	sent map[string]entry   // by id
}

func readLedger() history {
	h := history{map[string][]entry{}, map[string]entry{}}
	files, _ := filepath.Glob("/ledger/*")
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			log.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			f := strings.Fields(line)
			if len(f) == 6 && strings.HasSuffix(line, "\n") {
				h.of[f[2]] = append(h.of[f[2]], entry{number(f[0]), number(f[1]), f[3], f[4], number(f[5])})
			}
		}
	}
	for _, entries := range h.of {
		slices.SortStableFunc(entries, func(a, b entry) int { return cmp.Compare(a.time, b.time) })
	}
	for _, e := range h.of["sent"] {
		h.sent[e.id] = e
	}
	return h
}

func number(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

// check prints what breaks an invariant.
func (h history) check(invariant string) {
	switch invariant {
	case "deliveries":
		h.checkDeliveries()
	case "sessions":
		h.checkSessions()
	default:
		h.checkArrivals(invariant)
	}
}

// killed reports whether a broker that a message passes was killed after the message was sent, or shortly before.
func (h history) killed(sent entry, to string) bool {
	return slices.ContainsFunc(h.of["killed"], func(k entry) bool {
		return (k.who == sent.who || k.who == to) && sent.time < k.time+reconnects
	})
}

// unsaved reports whether a broker was killed before it had saved what happened between two times.
func (h history) unsaved(broker string, from, to int64) bool {
	return slices.ContainsFunc(h.of["killed"], func(k entry) bool {
		return k.who == broker && to > k.other-margin && from < k.time+reconnects
	})
}

// checkDeliveries judges the order only for the reader with one message in flight: see max_inflight_messages in mosquitto.conf(5).
func (h history) checkDeliveries() {
	for _, e := range h.of["wrong"] {
		fmt.Println(e.who, "has received", e.id)
	}
	last := map[string]int64{}   // by reader and message: the process
	newest := map[string]entry{} // by reader and topic
	for _, e := range h.of["received"] {
		name, broker, _ := strings.Cut(e.who, "@")
		sent, known := h.sent[e.id]
		before := last[e.who+e.id]
		last[e.who+e.id] = e.process
		if !known || h.killed(sent, broker) {
			continue
		}
		if before == e.process && strings.Contains(e.id, "/q2/") {
			fmt.Println(e.id, "has arrived twice at", e.who)
		}
		if name != "single" || before != 0 {
			continue
		}
		stream := e.who + filepath.Dir(e.id)
		if newest[stream].process == sent.process && newest[stream].time > sent.time {
			fmt.Println(e.id, "has arrived after", newest[stream].id, "at", e.who)
		}
		newest[stream] = sent
	}
}

func (h history) checkSessions() {
	for _, kind := range []string{"forgot", "kept"} {
		for _, e := range h.of[kind] {
			if !h.unsaved(e.who, e.other, e.other) {
				fmt.Println(e.who, kind, e.id)
			}
		}
	}
	for _, e := range h.of["received"] {
		sent := h.sent[e.id]
		if e.time >= sent.other-margin {
			continue
		}
		stopped := slices.ContainsFunc(h.of["started"], func(s entry) bool { return s.who == sent.who && s.time > sent.time })
		running := slices.ContainsFunc(h.of["confirmed"], func(c entry) bool {
			return c.who == sent.who && h.sent[c.id].time > e.time && strings.HasPrefix(c.id, "data/")
		})
		if running && !stopped { // a broker that stops may publish its wills at once
			fmt.Println(e.id, "has arrived before its delay was over")
		}
	}
}

func (h history) checkArrivals(kind string) {
	arrived := map[string]bool{}
	for _, e := range h.of["received"] {
		arrived[e.who+e.id] = true
	}
	for _, e := range h.of["confirmed"] {
		for _, broker := range []string{"central", "edge"} {
			for _, name := range readers {
				wanted := name == "plain" || kind == "data" && (name != "single" || broker == e.who)
				if wanted && strings.HasPrefix(e.id, kind+"/") && !arrived[name+"@"+broker+e.id] && !h.excused(e, broker) {
					fmt.Println(e.id, "has not arrived at", name+"@"+broker)
				}
			}
		}
	}
}

func (h history) checkRetained(broker string) {
	state, err := retained(broker, "state/#")
	if err != nil {
		log.Fatal(err)
	}
	for _, e := range h.of["confirmed"] {
		if strings.HasPrefix(e.id, "state/") && state[e.id] != payload(e.id) && !h.excused(e, broker) {
			fmt.Println(e.id, "is not retained at", broker)
		}
	}
}

// excused reports whether a kill may have taken a confirmed message on its way to a broker. It has not if the message was there before
// the last save. A bridge has carried it by then if it has carried a much later one.
func (h history) excused(confirmed entry, to string) bool {
	sent := h.sent[confirmed.id]
	if strings.HasPrefix(sent.id, "will/") {
		return h.killed(sent, to)
	}
	there := confirmed.time
	if sent.who != to {
		there = now()
		bridge := "data/" + strings.Join(strings.Split(sent.id, "/")[1:3], "/")
		i := slices.IndexFunc(h.of["received"], func(r entry) bool {
			return strings.HasSuffix(r.who, "@"+to) && strings.HasPrefix(r.id, bridge) && h.sent[r.id].time > confirmed.time+margin
		})
		if i >= 0 {
			there = h.of["received"][i].time
		}
	}
	return h.unsaved(sent.who, sent.time, there) || h.unsaved(to, sent.time, there)
}
