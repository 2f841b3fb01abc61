package lab

import (
	"io"
	"math"
	"net/http"
	"regexp"
	"strconv"
	"sync/atomic"
	"time"
)

// Failpoint delays a place in the code. It has the HTTP interface of go.etcd.io/gofail, but only its terms [COUNT*]sleep(MILLISECONDS).
type Failpoint struct {
	delay  atomic.Int64 // a time.Duration
	left   atomic.Int64 // how many more times it sleeps
	passed atomic.Int64 // how many times it has slept
}

// pass is for one goroutine at a time.
func (f *Failpoint) pass() {
	if f.left.Load() > 0 {
		f.left.Add(-1)
		f.passed.Add(1)
		time.Sleep(time.Duration(f.delay.Load()))
	}
}

// Before returns a writer that passes the failpoint before each write to w.
func (f *Failpoint) Before(w io.Writer) io.Writer { return delayedWriter{w, f} }

type delayedWriter struct {
	to        io.Writer
	failpoint *Failpoint
}

func (w delayedWriter) Write(b []byte) (int, error) {
	w.failpoint.pass()
	return w.to.Write(b)
}

var sleepTerms = regexp.MustCompile(`^(?:(\d{1,9})\*)?sleep\((\d{1,6})\)$`)

// register adds the routes of the failpoint at a path.
func (f *Failpoint) register(mux *http.ServeMux, path string) {
	mux.HandleFunc("PUT "+path, func(w http.ResponseWriter, r *http.Request) {
		text, _ := io.ReadAll(io.LimitReader(r.Body, 64)) // a part of the terms does not match
		terms := sleepTerms.FindStringSubmatch(string(text))
		if terms == nil {
			http.Error(w, "the terms must be [COUNT*]sleep(MILLISECONDS), such as 1*sleep(2000)", http.StatusBadRequest)
			return
		}

		count, err := strconv.ParseInt(terms[1], 10, 64)
		if err != nil { // it was left out
			count = math.MaxInt64
		}
		delay, _ := time.ParseDuration(terms[2] + "ms") // the pattern has checked it
		f.delay.Store(int64(delay))
		f.left.Store(count)
	})
	mux.HandleFunc("DELETE "+path, func(http.ResponseWriter, *http.Request) { f.left.Store(0) })
	mux.HandleFunc("GET "+path+"/count", func(w http.ResponseWriter, _ *http.Request) { reply(w, f.passed.Load()) })
}
