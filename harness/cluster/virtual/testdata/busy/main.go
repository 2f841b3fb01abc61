// Command busy does the work that its argument names, and then that of the path of each request.
package main

import (
	"crypto/sha256"
	"log"
	"net/http"
	"os"
)

// entries is ten times the usual log between two snapshots.
const entries = 100_000

var entry = make([]byte, 32<<10)

func work(name string) {
	switch name {
	case "retry":
		for {
			sha256.Sum256(entry)
			log.Print("cannot apply the entry")
		}
	case "count":
		for {
			entry[0] += sha256.Sum256(entry)[0]
		}
	case "recover":
		for i := range entries {
			sha256.Sum256(entry)
			log.Print("replayed entry ", i)
		}
	}
}

func main() {
	work(os.Args[1])
	log.Fatal(http.ListenAndServe(":8000", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { work(r.URL.Path[1:]) })))
}
