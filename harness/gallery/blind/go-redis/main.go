// Command app is a server that uses the "Features" of the README of go-redis for each request, and reports what went wrong.
// "app serve" starts it, and "app ask HOST:PORT/PATH" prints one of its pages.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	requestTimeout = 5 * time.Second
	// The library needs some goroutines and sockets that no pool counts, such as those for Sentinel.
	maxGoroutines = 100
	maxOtherFiles = 60
)

var (
	stores []*store
	lastID atomic.Int64

	mutex        sync.Mutex
	wrongReplies []string
	running      = map[string]int{} // calls by store and feature
)

// record keeps the first wrong replies.
func record(where string, err error) {
	var reply wrong
	if !errors.As(err, &reply) {
		return
	}
	mutex.Lock()
	defer mutex.Unlock()
	if len(wrongReplies) < 10 {
		log.Printf("%s: wrong reply: %s", where, reply)
		wrongReplies = append(wrongReplies, fmt.Sprintf("%s: %s", where, reply))
	}
}

func wrongSoFar(context.Context) []string {
	mutex.Lock()
	defer mutex.Unlock()
	return slices.Clone(wrongReplies)
}

// work uses all features of all stores at the same time, and returns those that have failed.
func work(ctx context.Context) (failed []string) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	id := fmt.Sprint(lastID.Add(1))
	var calls sync.WaitGroup
	for _, s := range stores {
		for _, f := range features {
			name := s.name + ": " + f.name
			mutex.Lock()
			running[name]++
			mutex.Unlock()
			calls.Go(func() {
				err := f.use(s, ctx, id)
				record(name, err)
				mutex.Lock()
				defer mutex.Unlock()
				running[name]--
				if err != nil {
					log.Printf("%s: %q", name, err)
					failed = append(failed, name)
				}
			})
		}
	}
	calls.Wait()
	slices.Sort(failed)
	return failed
}

func unfinished() (found []string) {
	mutex.Lock()
	defer mutex.Unlock()
	for _, name := range slices.Sorted(maps.Keys(running)) {
		if running[name] > 0 {
			found = append(found, name+" has not returned")
		}
	}
	return found
}

// leaks returns what the application still holds although it has no request.
func leaks(context.Context) []string {
	found := unfinished()
	pooled := 0
	for _, s := range stores {
		stats := s.PoolStats()
		pooled += int(stats.TotalConns)
		used := int(stats.TotalConns) - int(stats.IdleConns)
		if used > s.listeners+1 || used < 0 { // one is for the heartbeats and reloads of the library
			found = append(found, fmt.Sprintf("%s: %d connections are in use for %d listeners", s.name, used, s.listeners))
		}
	}
	files, _ := os.ReadDir("/proc/self/fd")
	log.Printf("%d goroutines, %d open files, %d connections in pools", runtime.NumGoroutine(), len(files), pooled)
	if runtime.NumGoroutine() > maxGoroutines {
		found = append(found, "too many goroutines")
	}
	if len(files) > pooled+maxOtherFiles {
		found = append(found, "too many sockets outside of the pools")
	}
	return found
}

// page serves a list of problems. If there are any, it has the given status.
func page(path string, status int, problems func(context.Context) []string) {
	http.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
		found := problems(r.Context())
		if len(found) > 0 {
			w.WriteHeader(status)
			fmt.Fprintln(w, strings.Join(found, "\n"))
		}
	})
}

func serve() error {
	ctx := context.Background()
	lastID.Store(time.Now().UnixMicro())
	stores = openStores()
	for _, s := range stores {
		s.listen(ctx)
	}
	var started atomic.Bool
	page("/ready", http.StatusServiceUnavailable, func(ctx context.Context) []string {
		if started.Load() {
			return nil
		}
		failed := work(ctx)
		started.CompareAndSwap(false, len(failed) == 0)
		return failed
	})
	page("/work", http.StatusServiceUnavailable, work)
	page("/broken", http.StatusOK, work)
	page("/wrong", http.StatusOK, wrongSoFar)
	page("/leaks", http.StatusOK, leaks)
	return http.ListenAndServe(":8080", nil)
}

func ask(address string) error {
	response, err := (&http.Client{Timeout: time.Minute}).Get("http://" + address)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	_, err = io.Copy(os.Stdout, response.Body)
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	return err
}

func main() {
	err := errors.New("usage: app serve, or app ask HOST:PORT/PATH")
	switch {
	case len(os.Args) == 2 && os.Args[1] == "serve":
		err = serve()
	case len(os.Args) == 3 && os.Args[1] == "ask":
		err = ask(os.Args[2])
	}
	if err != nil {
		log.Fatal(err)
	}
}
