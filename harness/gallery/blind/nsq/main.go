// Command app is a small application on NSQ, with its load and its invariants. It follows https://nsq.io/overview/design.html.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/nsqio/go-nsq"
)

var (
	nsqds    = []string{"nsqd1", "nsqd2"}
	lookupds = []string{"lookupd1", "lookupd2"}
	web      = &http.Client{Timeout: 5 * time.Second}
)

func main() {
	switch os.Args[1] {
	case "nsqd":
		runNSQD(os.Args[2:])
	case "api":
		runAPI()
	case "worker":
		runWorker()
	case "ask":
		ask(os.Args[2])
	}
}

// ask prints the answer to a request, apart from the "OK" of /ping.
func ask(address string) {
	web.Timeout = 30 * time.Second
	body, err := request("GET", address, "")
	must(err)
	fmt.Print(strings.TrimPrefix(string(body), "OK"))
}

func request(method, address, body string) ([]byte, error) {
	r, err := http.NewRequest(method, "http://"+address, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := web.Do(r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", address, response.Status, answer)
	}
	return answer, err
}

func get(address string, result any) error {
	body, err := request("GET", address, "")
	if err != nil {
		return err
	}
	return json.Unmarshal(body, result)
}

// post sends requests to one server, and stops at the first error.
func post(server string, paths ...string) error {
	for _, path := range paths {
		_, err := request("POST", server+path, "")
		if err != nil {
			return err
		}
	}
	return nil
}

// config has shorter times than the defaults, and never gives a message up.
func config() *nsq.Config {
	c := nsq.NewConfig()
	c.HeartbeatInterval = 4 * time.Second
	c.ReadTimeout = 10 * time.Second
	c.LookupdPollInterval = 3 * time.Second
	c.MaxAttempts = 0
	c.MaxInFlight = 20
	return c
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
