// A store of notes, on database/sql and lib/pq with the default pool.
package main

import (
	"database/sql"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"

	_ "github.com/lib/pq"
)

const (
	schema = `CREATE TABLE IF NOT EXISTS notes (id text PRIMARY KEY, body text NOT NULL)`
	save   = `INSERT INTO notes VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET body = $2`
	find   = `SELECT body FROM notes WHERE id = $1`
)

func main() {
	db, err := sql.Open("postgres", "user=postgres sslmode=disable connect_timeout=5 host="+os.Getenv("DB_HOST"))
	if err != nil {
		log.Fatal(err)
	}
	if _, err := db.Exec(schema); err != nil {
		log.Fatal(err)
	}

	http.HandleFunc("POST /notes/{id}", func(w http.ResponseWriter, r *http.Request) {
		if _, err := db.ExecContext(r.Context(), save, r.PathValue("id"), r.FormValue("body")); err != nil {
			unavailable(w, err)
		}
	})

	http.HandleFunc("GET /notes/{id}", func(w http.ResponseWriter, r *http.Request) {
		var body string
		err := db.QueryRowContext(r.Context(), find, r.PathValue("id")).Scan(&body)
		switch {
		case errors.Is(err, sql.ErrNoRows):
			http.NotFound(w, r)
		case err != nil:
			unavailable(w, err)
		default:
			fmt.Fprintln(w, body)
		}
	})

	log.Fatal(http.ListenAndServe(":8080", nil))
}

func unavailable(w http.ResponseWriter, err error) {
	log.Print("error: ", err)
	http.Error(w, err.Error(), http.StatusServiceUnavailable)
}
