// Command app is the clients at one broker, their load and their invariants. It uses what mqtt(7) and mosquitto(8) describe: levels of QoS,
// persistent sessions, wildcards, shared subscriptions, flow control, properties, and the state of a bridge in $SYS.
package main

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

func main() {
	switch os.Args[1] {
	case "site":
		site(os.Args[2])
	case "check":
		readLedger().check(os.Args[2])
	case "retained":
		readLedger().checkRetained(os.Args[2])
	case "ask":
		var tasks []func() error
		for _, address := range os.Args[2:] {
			tasks = append(tasks, func() error { return ask(address) })
		}
		err := runAll(tasks)
		if err != nil {
			log.Fatal(err)
		}
	}
}

func ask(address string) error {
	reply, err := (&http.Client{Timeout: 8 * time.Second}).Get("http://" + address)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	if reply.StatusCode != http.StatusOK {
		return errors.New(string(body))
	}
	return err
}

func runAll(tasks []func() error) (err error) {
	results := make(chan error)
	for _, task := range tasks {
		go func() { results <- task() }()
	}
	for range tasks {
		err = errors.Join(err, <-results)
	}
	return err
}

func answer(w http.ResponseWriter, tasks []func() error) {
	err := runAll(tasks)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}

// readers are the names in the ledger of those who must get each message. "shared" is a group of two clients.
var readers = []string{"plain", "single", "sleepy", "shared"}

func site(broker string) {
	openLedger(broker + "-site")
	reader := func(name, id string, version byte, receiveMaximum uint16, filters ...string) *session {
		o := options{broker: broker, id: id, version: version, expiry: 3600, receiveMaximum: receiveMaximum}
		deliver := func(m message) { receive(name+"@"+broker, version, m) }
		return &session{options: o, filters: filters, deliver: deliver, sleeps: name == "sleepy"}
	}
	writer := func(version byte) *session { // the state of its session ends with the process
		return &session{options: options{broker: broker, id: "writer-" + newID(), version: version, expiry: 3600}}
	}
	writers := []*session{writer(4), writer(5)}
	sessions := slices.Concat(writers, []*session{
		reader("plain", "plain", 4, 0, "data/#", "will/#"),
		reader("single", "single", 5, 1, "data/"+broker+"/+/+"),
		reader("sleepy", "sleepy", 5, 0, "data/+/+/+"),
		reader("shared", "shared-1", 5, 0, "$share/group/data/#"),
		reader("shared", "shared-2", 4, 0, "$share/group/data/#"),
	})
	health := []func() error{func() error { return bridged(broker) }}
	for _, s := range sessions {
		go s.run()
		health = append(health, s.health)
	}
	var loads atomic.Int64
	http.HandleFunc("/health", func(w http.ResponseWriter, _ *http.Request) { answer(w, health) })
	http.HandleFunc("/load", func(w http.ResponseWriter, _ *http.Request) { answer(w, load(broker, writers, loads.Add(1))) })
	log.Fatal(http.ListenAndServe(":8080", nil))
}

func load(broker string, writers []*session, n int64) (tasks []func() error) {
	for _, s := range writers {
		tasks = append(tasks, func() error { return s.publish("data", 1) })
		tasks = append(tasks, func() error { return s.publish("data", 2) })
	}
	if n%3 == 0 {
		tasks = append(tasks, func() error { return writers[n%2].publish("state", 1) })
	}
	switch n % 6 {
	case 0:
		go visit(broker, 4)
	case 1:
		go die(broker, 4, 0, 0)
	case 2:
		go die(broker, 5, 4, 60)
	case 3:
		go visit(broker, 600)
	case 4:
		go die(broker, 5, 0, 0)
	case 5:
		go die(broker, 5, 600, 3)
	}
	return tasks
}

func bridged(broker string) error {
	state, err := retained(broker, "$SYS/broker/connection/+/state")
	if err != nil {
		return err
	}
	for _, name := range []string{"bridge-v4", "bridge-v5"} {
		if state["$SYS/broker/connection/"+name+"/state"] != "1" {
			return fmt.Errorf("%s says that %s is not connected", broker, name)
		}
	}
	return nil
}

func receive(who string, version byte, m message) {
	id, _, _ := strings.Cut(m.payload, " ")
	labelled := version == 5 && strings.HasPrefix(id, "data/") && strings.Contains(id, "/v5/")
	switch {
	case m.payload != payload(id) || !strings.HasPrefix(id, m.topic+"/"):
		record("wrong", who, fmt.Sprintf("a-message-that-nobody-has-sent:%.40x", m.payload), 0)
	case !strings.Contains(id, fmt.Sprintf("/q%d/", m.qos)):
		record("wrong", who, "another-QoS-for:"+id, 0)
	case labelled && !bytes.Contains(m.properties, label(id)):
		record("wrong", who, "no-user-property-for:"+id, 0)
	}
	record("received", who, id, 0)
}

// payload is the text of a message. One in sixteen is long.
func payload(id string) string {
	sum := crc32.ChecksumIEEE([]byte(id))
	if sum%16 == 0 {
		return id + strings.Repeat(fmt.Sprint(" ", sum), 1000)
	}
	return fmt.Sprint(id, " ", sum)
}

// label is the user property of a message.
func label(id string) []byte { return slices.Concat([]byte{0x26}, text("id"), text(id)) }
