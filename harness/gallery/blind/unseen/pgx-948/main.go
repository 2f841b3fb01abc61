// An API for sign-ups, on pgxpool.
package main

import (
	"context"
	"log"
	"net/http"
	"os"
	"time"

	"github.com/jackc/pgx/v4/pgxpool"
)

const (
	schema = `CREATE TABLE IF NOT EXISTS signups (id text PRIMARY KEY)`
	save   = `INSERT INTO signups VALUES ($1) ON CONFLICT DO NOTHING`
)

func main() {
	// Four connections are the default on machines with up to four cores.
	pool, err := pgxpool.Connect(context.Background(), "user=postgres sslmode=disable pool_max_conns=4 host="+os.Getenv("DB_HOST"))
	if err != nil {
		log.Fatal(err)
	}
	if _, err := pool.Exec(context.Background(), schema); err != nil {
		log.Fatal(err)
	}

	http.HandleFunc("PUT /signups/{id}", func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second)
		defer cancel()

		if _, err := pool.Exec(ctx, save, r.PathValue("id")); err != nil {
			unavailable(w, err)
		}
	})

	log.Fatal(http.ListenAndServe(":8080", nil))
}

func unavailable(w http.ResponseWriter, err error) {
	log.Print("error: ", err)
	http.Error(w, err.Error(), http.StatusServiceUnavailable)
}
