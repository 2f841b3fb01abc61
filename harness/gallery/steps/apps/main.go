// Command apps is three small applications that take payments, each through a library with a public bug. `apps pq`, `apps pgx` and
// `apps asynq` are their APIs, `apps worker` is the worker of the last, and `apps pay ID` is the load of all.
//
// go.mod has the releases with the bugs. The mended program needs the flags `-modfile mended.mod -tags mended`.
package main

import (
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"time"
)

func main() {
	args := append(os.Args[1:], "", "")

	var err error
	switch args[0] {
	case "pq":
		err = servePq()
	case "pgx":
		err = servePgx()
	case "asynq":
		err = serveAsynq()
	case "worker":
		err = work()
	case "pay":
		err = pay(args[1])
	default:
		err = errors.New("usage: apps pq | pgx | asynq | worker | pay ID")
	}
	if err != nil {
		log.Fatal(err)
	}
}

// serve calls store once for each request, so only a library can repeat a payment.
func serve(store func(id string) error) error {
	http.HandleFunc("POST /payments/{id}", func(w http.ResponseWriter, r *http.Request) {
		id := r.PathValue("id")
		err := store(id)
		if err != nil {
			log.Printf("error: payment %s: %v", id, err)
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		log.Println("took payment", id)
	})
	return http.ListenAndServe(":8080", nil)
}

func pay(id string) error {
	client := http.Client{Timeout: 20 * time.Second}
	reply, err := client.Post("http://api:8080/payments/"+id, "", nil)
	if err != nil {
		return err
	}
	defer reply.Body.Close()

	if reply.StatusCode != http.StatusOK {
		return fmt.Errorf("the API answers %s", reply.Status)
	}
	return nil
}
