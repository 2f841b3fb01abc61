// Command failing is a store with the gofail failpoint beforeReply. The first node stores the values, and the others forward
// requests to it.
package main

import (
	"flag"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync"

	"go.etcd.io/gofail/runtime"
)

var beforeReply = runtime.NewFailpoint("beforeReply")

func main() {
	listen, first := flag.String("listen", "", "host:port"), flag.String("first", "", "host:port of the node that stores the values")
	flag.Parse()
	var mu sync.Mutex
	values := map[string][]byte{}
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: *first})
	log.Fatal(http.ListenAndServe(*listen, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		beforeReply.Acquire()
		if *first != "" {
			forward.ServeHTTP(w, r)
			return
		}
		mu.Lock()
		defer mu.Unlock()
		switch value, found := values[r.URL.Path]; {
		case r.Method == http.MethodPut:
			values[r.URL.Path], _ = io.ReadAll(r.Body)
		case r.Method == http.MethodDelete:
			delete(values, r.URL.Path)
		case found:
			w.Write(value)
		default:
			http.NotFound(w, r)
		}
	})))
}
