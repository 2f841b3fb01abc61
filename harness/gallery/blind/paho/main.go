// Command app is a sensor, a collector, their load and their invariants. It follows "Usage and API" in the README of the library.
package main

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log"
	"net/http"
	"os"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"
)

func main() {
	switch os.Args[1] {
	case "ask":
		ask(os.Args[2])
	case "check":
		check(os.Args[2])
	default:
		serve(os.Args[1])
	}
}

// ask prints the answer of a service, and fails unless its status is 200.
func ask(address string) {
	reply, err := (&http.Client{Timeout: 8 * time.Second}).Get("http://" + address)
	if err != nil {
		log.Fatal(err)
	}
	_, _ = io.Copy(os.Stdout, reply.Body)
	if reply.StatusCode != http.StatusOK {
		os.Exit(1)
	}
}

func serve(role string) {
	openLedger(role)
	mqtt.CRITICAL = log.New(os.Stderr, "[CRIT] ", 0)
	mqtt.ERROR = log.New(os.Stderr, "[ERROR] ", 0)
	var clients []*client
	var health, load []func() error
	for _, p := range profiles {
		filter := ""
		if role == "collector" && !p.idle {
			filter = "data/" + p.name + "/#"
		}
		c := newClient(role, p, filter, collect)
		clients = append(clients, c)
		health = append(health, func() error { return c.ask("inbox/"+c.id, 1) })
		if p.idle {
			continue
		}
		load = append(load, func() error { return c.ask("data/"+p.name+"/request", 0) })
		load = append(load, func() error { return c.publish(1) })
		if p.persistent {
			load = append(load, func() error { return c.publish(2) })
		} else {
			load = append(load, func() error { return c.publish(0) })
		}
	}
	var loads atomic.Int64
	http.HandleFunc("/health", func(w http.ResponseWriter, _ *http.Request) { runAll(w, health) })
	http.HandleFunc("/load", func(w http.ResponseWriter, _ *http.Request) {
		if loads.Add(1)%2 == 0 {
			runAll(w, append([]func() error{job}, load...))
			return
		}
		runAll(w, load)
	})
	http.HandleFunc("/leaks", func(w http.ResponseWriter, _ *http.Request) {
		stacks := make([]byte, 8<<20)
		stacks = stacks[:runtime.Stack(stacks, true)]
		count := strings.Count(string(stacks), "created by github.com/eclipse/paho")
		if count > 15*len(clients) {
			fmt.Fprintf(w, "the library has %d goroutines for %d clients\n", count, len(clients))
		}
	})
	log.Fatal(http.ListenAndServe(":8080", nil))
}

// runAll runs the tasks at the same time, and answers with their errors. Tasks that are late go on.
func runAll(w http.ResponseWriter, tasks []func() error) {
	results := make(chan error, len(tasks))
	for _, task := range tasks {
		go func() { results <- task() }()
	}
	deadline := time.After(patience + time.Second)
	var err error
	for range tasks {
		select {
		case result := <-results:
			err = errors.Join(err, result)
		case <-deadline:
			http.Error(w, errors.Join(err, errors.New("a task still waits")).Error(), http.StatusServiceUnavailable)
			return
		}
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}

// collect answers a request, or notes a reading. It blocks only if the order does not matter.
func collect(c *client, m mqtt.Message) {
	text := string(m.Payload())
	id, _, _ := strings.Cut(text, " ")
	reply := func() {
		_ = call(c.id, "Publish", func() mqtt.Token { return c.mqtt.Publish("inbox/"+id, 1, false, text) })
	}
	request := strings.HasSuffix(m.Topic(), "/request")
	switch {
	case request && c.unordered:
		reply()
	case request:
		go reply()
	case text != payload(id) || !strings.HasPrefix("data/"+id, m.Topic()+"/"):
		record("damaged", c.id, fmt.Sprintf("%s:%.40x", m.Topic(), text))
	default:
		record("received", c.id, id)
	}
}

// payload is the text of a reading. One in sixteen is long.
func payload(id string) string {
	sum := crc32.ChecksumIEEE([]byte(id))
	if sum%16 == 0 {
		return id + strings.Repeat(fmt.Sprint(" ", sum), 2000)
	}
	return fmt.Sprint(id, " ", sum)
}
