// The ledger is a shared file that records what has happened. The checks follow "Retries", "Delayed tasks" and the FAQ of the README.
// The FAQ rests "exactly once" on BRPOP, so a consumer may lose the task in its hands when it is killed or loses its connection.
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strings"
	"time"
)

const ledgerPath = "/ledger/events"

type entry struct {
	Time      time.Time
	Event     string
	ID        string    `json:",omitzero"`
	Queue     string    `json:",omitzero"`
	Task      string    `json:",omitzero"`
	Due       time.Time `json:",omitzero"`
	Worker    string    `json:",omitzero"`
	Consumers int       `json:",omitzero"`
}

func note(e entry) {
	e.Time = time.Now()
	line, _ := json.Marshal(e)
	file, err := os.OpenFile(ledgerPath, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o666)
	if err != nil {
		log.Fatal(err)
	}
	defer file.Close()
	_, err = file.Write(append(line, '\n'))
	if err != nil {
		log.Fatal(err)
	}
}

type history struct {
	accepted  entry
	canceled  time.Time
	starts    []time.Time
	done      int
	succeeded int
}

type ledger struct {
	ids         []string
	tasks       map[string]*history
	lastTrouble time.Time // the last error of a worker, or restart after a kill
	mayLose     int       // one task for each consumer and trouble
}

func readLedger() ledger {
	book := ledger{tasks: map[string]*history{}}
	consumers := map[string]int{}
	data, _ := os.ReadFile(ledgerPath)
	for line := range bytes.Lines(data) {
		var e entry
		err := json.Unmarshal(line, &e)
		if err != nil {
			continue
		}
		if e.ID != "" && book.tasks[e.ID] == nil {
			book.ids = append(book.ids, e.ID)
			book.tasks[e.ID] = &history{}
		}
		if (e.Event == "up" || e.Event == "error") && consumers[e.Worker] > 0 {
			book.lastTrouble = e.Time
			book.mayLose += consumers[e.Worker]
		}
		t := book.tasks[e.ID]
		switch e.Event {
		case "up", "down":
			consumers[e.Worker] = e.Consumers
		case "accepted":
			t.accepted = e
		case "canceled":
			t.canceled = e.Time
		case "started":
			t.starts = append(t.starts, e.Time)
		case "done":
			t.done++
		case "succeeded":
			t.succeeded++
		}
	}
	return book
}

// disturbed says whether a worker may have held the task when it had trouble.
func (book ledger) disturbed(t *history) bool {
	return t.accepted.Due.Before(book.lastTrouble.Add(2 * time.Second))
}

func kindOf(id string) string {
	kind, _, _ := strings.Cut(id, "-")
	return kind
}

// attempts is the number of times that a task should start.
func attempts(id string) int {
	switch kindOf(id) {
	case "flaky":
		return 2
	case "failing":
		return 1 + retries
	}
	return 1
}

// printForbidden names the tasks that ran too often, too early, or after a timely cancellation. Countdowns have a precision of one second.
func printForbidden() {
	book := readLedger()
	for _, id := range book.ids {
		t := book.tasks[id]
		if len(t.starts) == 0 {
			continue
		}
		earliest := t.accepted.Due.Add(-time.Second)
		switch {
		case len(t.starts) > attempts(id):
			fmt.Printf("%s ran %d times\n", id, len(t.starts))
		case t.starts[0].Before(earliest):
			fmt.Printf("%s ran too early\n", id)
		case !t.canceled.IsZero() && t.canceled.Before(earliest):
			fmt.Printf("%s ran although it was canceled\n", id)
		}
	}
}

// printLost names the accepted tasks that have not run to their end, unless the trouble of the workers explains them.
func printLost() {
	book := readLedger()
	var excusable []string
	for _, id := range book.ids {
		t := book.tasks[id]
		kind := kindOf(id)
		ended := t.done > 0 || (kind == "failing" || kind == "overlong") && len(t.starts) >= attempts(id)
		if ended || kind == "canceled" || t.accepted.Task == "" {
			continue
		}
		line := fmt.Sprintf("%s in %s has not ended, after %d starts", id, t.accepted.Queue, len(t.starts))
		if book.disturbed(t) {
			excusable = append(excusable, line)
		} else {
			fmt.Println(line)
		}
	}
	if len(excusable) > book.mayLose {
		fmt.Println(strings.Join(excusable, "\n"))
	}
}
