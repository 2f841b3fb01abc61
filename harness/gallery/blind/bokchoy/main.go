// A small application on Bokchoy v0.2.1, after "Getting started" and "Advanced topics" of its README.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"runtime"
	"sync"
	"time"

	"github.com/thoas/bokchoy"
)

const shared = "tasks.shared"

// Both workers serve the shared queue. Each also has a queue of its own, so that one cannot hide a hang of the other.
var queues = []string{shared, "tasks.worker1", "tasks.worker2"}

func main() {
	switch os.Args[1] {
	case "api":
		runAPI()
	case "worker":
		runWorker(os.Args[2])
	case "ask":
		ask(os.Args[2], os.Args[3])
	case "forbidden":
		printForbidden()
	case "lost":
		printLost()
	default:
		log.Fatal("unknown command")
	}
}

// connect waits for Redis, and returns an engine with the default settings of the client.
func connect(options ...bokchoy.Option) *bokchoy.Bokchoy {
	redis := bokchoy.RedisConfig{Type: "client", Client: bokchoy.RedisClientConfig{Addr: "redis:6379"}}
	config := bokchoy.Config{Broker: bokchoy.BrokerConfig{Type: "redis", Redis: redis}}
	for {
		engine, err := bokchoy.New(context.Background(), config, options...)
		if err == nil {
			return engine
		}
		log.Print("waiting for Redis: ", err)
		time.Sleep(2 * time.Second)
	}
}

// serve answers HTTP requests. The health check fails if goroutines or descriptors leak.
func serve() {
	http.HandleFunc("/health", func(w http.ResponseWriter, r *http.Request) {
		files, _ := os.ReadDir("/proc/self/fd")
		goroutines := runtime.NumGoroutine()
		if goroutines > 150 || len(files) > 100 {
			http.Error(w, fmt.Sprintf("leak: %d goroutines, %d descriptors", goroutines, len(files)), http.StatusInternalServerError)
		}
	})
	log.Fatal(http.ListenAndServe(":8080", nil))
}

// ask prints the answer of a service.
func ask(host, path string) {
	client := http.Client{Timeout: 20 * time.Second}
	response, err := client.Get("http://" + host + ":8080/" + path)
	if err != nil {
		log.Print(err)
		os.Exit(2)
	}
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		log.Print(string(body), err)
		os.Exit(2)
	}
	fmt.Print(string(body))
}

// tracer logs each kind of error of the engine at most once a second.
type tracer struct {
	worker string
	mutex  sync.Mutex
	last   map[string]time.Time
}

func (t *tracer) Log(ctx context.Context, message string, err error) {
	if planned(err) {
		return
	}
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if time.Since(t.last[message]) < time.Second {
		return
	}
	t.last[message] = time.Now()
	log.Printf("error: %s: %v", message, err)
	note(entry{Event: "error", Worker: t.worker})
}
