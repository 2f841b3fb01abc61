// Command orders is a small application to test: `orders store`, `orders api` and `orders worker` are its services, `orders buy` is its
// load, and `orders ask` prints an answer of the store. The variable MISTAKE plants bugs: see docker-compose.yml.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"
)

func planted(mistake string) bool { return strings.Contains(os.Getenv("MISTAKE"), mistake) }

func main() {
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	go func() {
		<-stop
		os.Exit(0)
	}()
	err := errors.New("usage: orders store | api | worker | buy | ask QUESTION")
	switch args := append(os.Args[1:], "", ""); args[0] {
	case "store":
		err = serveStore("/data/journal")
	case "api":
		err = serveAPI()
	case "worker":
		work()
	case "buy":
		err = buy(os.Getenv("RAFTLAB_ID"))
	case "ask":
		var answer string
		answer, err = (&client{address: "localhost:7000"}).ask(args[1])
		fmt.Print(strings.ReplaceAll(answer, " ", "\n"))
	}
	if err != nil {
		log.Fatal(err)
	}
}

// client keeps one connection to the store.
type client struct {
	address    string
	keepBroken bool

	mu      sync.Mutex
	conn    net.Conn
	answers *bufio.Reader
}

const timeout = 2 * time.Second

func (c *client) ask(words ...string) (answer string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn == nil {
		conn, err := net.DialTimeout("tcp", c.address, timeout)
		if err != nil {
			return "", err
		}
		if planted("old-address") {
			c.address = conn.RemoteAddr().String()
		}
		c.conn, c.answers = conn, bufio.NewReader(conn)
	}
	c.conn.SetDeadline(time.Now().Add(timeout))
	if _, err = fmt.Fprintln(c.conn, strings.Join(words, " ")); err == nil {
		answer, err = c.answers.ReadString('\n')
	}
	if err != nil && !c.keepBroken {
		c.conn.Close()
		c.conn = nil
	}
	return strings.TrimSpace(answer), err
}

func serveAPI() error {
	store := &client{address: "store:7000"}
	relay := func(w http.ResponseWriter, words ...string) bool {
		_, err := store.ask(words...)
		if err != nil {
			log.Println("error:", err)
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
		return err == nil
	}
	http.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { relay(w, "ping") })
	http.HandleFunc("POST /orders/{id}", func(w http.ResponseWriter, r *http.Request) {
		if relay(w, "place", r.PathValue("id")) {
			log.Println("took order", r.PathValue("id"))
		}
	})
	return http.ListenAndServe(":8080", nil)
}

func buy(id string) error {
	reply, err := http.Post("http://orders-api:8080/orders/"+id, "", nil)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	if reply.StatusCode != http.StatusOK {
		return errors.New(reply.Status)
	}
	return nil
}

func work() {
	store := &client{address: "store:7000", keepBroken: planted("dead-connection")}
	for {
		id, err := store.ask("next")
		if id != "" && err == nil {
			err = ship(store, id)
		}
		if err != nil {
			log.Println("error:", err)
		}
		if id == "" || err != nil {
			time.Sleep(200 * time.Millisecond)
		}
	}
}

// ship removes the order from the queue only after its work, so that the next worker repeats the work after a crash.
func ship(store *client, id string) error {
	steps := []string{"label", "ship-once", "remove"}
	switch {
	case planted("lost-job"):
		steps = []string{"remove", "label", "ship-once"}
	case planted("ships-twice"):
		steps = []string{"ship", "label", "remove"}
	}
	log.Println("working on order", id)
	for _, step := range steps {
		if step == "label" {
			time.Sleep(60 * time.Millisecond)
		} else if _, err := store.ask(step, id); err != nil {
			return err
		}
	}
	return nil
}
