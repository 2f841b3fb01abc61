// A store of sessions, on go-redis with its defaults.
package main

import (
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

func main() {
	client := redis.NewClient(&redis.Options{Addr: os.Getenv("DB_HOST") + ":6379"})

	http.HandleFunc("POST /sessions/{id}", func(w http.ResponseWriter, r *http.Request) {
		err := client.Set(r.Context(), "session:"+r.PathValue("id"), r.FormValue("user"), 24*time.Hour).Err()
		if err != nil {
			unavailable(w, err)
		}
	})

	http.HandleFunc("GET /sessions/{id}", func(w http.ResponseWriter, r *http.Request) {
		user, err := client.Get(r.Context(), "session:"+r.PathValue("id")).Result()
		switch {
		case errors.Is(err, redis.Nil):
			http.NotFound(w, r)
		case err != nil:
			unavailable(w, err)
		default:
			fmt.Fprintln(w, user)
		}
	})

	log.Fatal(http.ListenAndServe(":8080", nil))
}

func unavailable(w http.ResponseWriter, err error) {
	log.Print("error: ", err)
	http.Error(w, err.Error(), http.StatusServiceUnavailable)
}
