// Revoked tokens in a key-value bucket of NATS. The API writes them, and a gateway keeps a copy in memory.
package main

import (
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"
)

func main() {
	connection, err := nats.Connect(os.Getenv("DB_HOST"), nats.MaxReconnects(-1))
	if err != nil {
		log.Fatal(err)
	}
	stream, err := connection.JetStream()
	if err != nil {
		log.Fatal(err)
	}
	bucket, err := stream.CreateKeyValue(&nats.KeyValueConfig{Bucket: "revoked"})
	if err != nil {
		log.Fatal(err)
	}

	if os.Getenv("ROLE") == "gateway" {
		routeGateway(bucket)
	} else {
		routeAPI(bucket)
	}
	log.Fatal(http.ListenAndServe(":8080", nil))
}

func routeAPI(bucket nats.KeyValue) {
	http.HandleFunc("PUT /revoked/{id}", func(w http.ResponseWriter, r *http.Request) {
		if _, err := bucket.PutString(r.PathValue("id"), "logout"); err != nil {
			unavailable(w, err)
		}
	})

	http.HandleFunc("GET /revoked", func(w http.ResponseWriter, r *http.Request) {
		tokens, err := bucket.Keys(nats.Context(r.Context()))
		if err != nil && !errors.Is(err, nats.ErrNoKeysFound) {
			unavailable(w, err)
			return
		}
		fmt.Fprintln(w, strings.Join(tokens, "\n"))
	})
}

func routeGateway(bucket nats.KeyValue) {
	watcher, err := bucket.WatchAll()
	if err != nil {
		log.Fatal(err)
	}

	var revoked sync.Map
	go func() {
		for entry := range watcher.Updates() {
			if entry != nil { // nil follows the initial values
				revoked.Store(entry.Key(), true)
			}
		}
		log.Fatal("the watcher has ended")
	}()

	http.HandleFunc("GET /revoked", func(w http.ResponseWriter, r *http.Request) {
		for token := range revoked.Range {
			fmt.Fprintln(w, token)
		}
	})
}

func unavailable(w http.ResponseWriter, err error) {
	log.Print("error: ", err)
	http.Error(w, err.Error(), http.StatusServiceUnavailable)
}
