// Command witness is an application whose clients tell what they see. Its argument selects a service or a command, and the variable
// BEHAVIOUR has the words that change it.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"
)

func behaves(word string) bool { return strings.Contains(os.Getenv("BEHAVIOUR"), word) }

func main() {
	log.SetFlags(0)
	switch os.Args[1] {
	case "store":
		serveStore()
	case "api":
		serveAPI()
	case "poller":
		poll()
	case "listener":
		listen()
	case "pay":
		tell("http://api/pay/" + os.Getenv("RAFTLAB_ID"))
	case "doubled":
		tell("http://localhost/doubled")
	}
}

func serveStore() {
	var mu sync.Mutex
	charges := map[string]int{}
	handle := func(pattern string, answer func(w io.Writer, id string)) {
		http.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			answer(w, r.PathValue("id"))
		})
	}

	handle("/count/{id}", func(w io.Writer, id string) { fmt.Fprint(w, charges[id]) })
	handle("/jobs", func(io.Writer, string) {})
	handle("/charge/{id}", func(_ io.Writer, id string) {
		if charges[id] == 0 || behaves("adds") {
			charges[id]++
		}
	})
	handle("/doubled", func(w io.Writer, _ string) {
		for id, times := range charges {
			if times > 1 {
				fmt.Fprintln(w, id)
			}
		}
	})
	log.Fatal(http.ListenAndServe(":80", nil))
}

func serveAPI() {
	store := newClient(!behaves("api-waits"))
	pay := func(id string) error {
		if behaves("reads-first") {
			count, err := call(store, "http://store/count/"+id)
			if count != "0" {
				return err
			}
		}
		_, err := call(store, "http://store/charge/"+id)
		return err
	}

	http.HandleFunc("/pay/{id}", func(w http.ResponseWriter, r *http.Request) {
		if err := pay(r.PathValue("id")); err != nil {
			http.Error(w, "api saw "+err.Error(), http.StatusBadGateway)
		}
	})
	log.Fatal(http.ListenAndServe(":80", nil))
}

// poll keeps one connection, which begins with a login.
func poll() {
	for ; ; time.Sleep(time.Second) {
		store := &http.Client{Transport: &http.Transport{}}
		if !behaves("login-waits") {
			store.Timeout = time.Second
		}
		_, err := call(store, "http://store/count/login")

		store.Timeout = 2 * time.Minute
		if behaves("poller-waits") {
			store.Timeout = 0
		}
		for ; err == nil; time.Sleep(time.Second) {
			_, err = call(store, "http://store/jobs")
		}
	}
}

// listen sends nothing, not even keepalives, and logs how each of its connections ends.
func listen() {
	dialer := net.Dialer{Timeout: time.Second, KeepAlive: -1}
	for ; ; time.Sleep(time.Second) {
		conn, err := dialer.Dial("tcp", "store:80")
		if err == nil {
			_, err = conn.Read(make([]byte, 1))
			log.Println("listener saw", sight(err))
			conn.Close()
		}
	}
}

// newClient has the timeout of the kernel for data without an acknowledgement, and a longer one of its own.
func newClient(hasTimeouts bool) *http.Client {
	transport := &http.Transport{DisableKeepAlives: true}
	if !hasTimeouts {
		return &http.Client{Transport: transport}
	}

	const userTimeout = 18 // TCP_USER_TIMEOUT of Linux, in milliseconds
	dialer := net.Dialer{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, userTimeout, 8000) })
	}}
	transport.DialContext = dialer.DialContext
	return &http.Client{Transport: transport, Timeout: time.Minute}
}

func call(client *http.Client, url string) (string, error) {
	reply, err := client.Post(url, "", nil)
	if err != nil {
		return "", errors.New(sight(err))
	}
	defer reply.Body.Close()

	body, err := io.ReadAll(reply.Body)
	switch reply.StatusCode {
	case http.StatusOK:
		return string(body), err
	case http.StatusBadGateway:
		return "", errors.New(string(body))
	}
	return "", errors.New("an error reply")
}

// sight names an error without its addresses.
func sight(err error) string {
	switch {
	case errors.Is(err, syscall.ECONNRESET):
		return "a reset"
	case errors.Is(err, io.EOF):
		return "a close"
	case errors.Is(err, io.ErrUnexpectedEOF):
		return "a part"
	case errors.Is(err, syscall.ETIMEDOUT):
		return "no acknowledgement"
	case errors.Is(err, context.DeadlineExceeded):
		return "no reply"
	}
	return err.Error()
}

func tell(url string) {
	answer, err := call(newClient(false), url)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Print(answer)
}
