// The producer publishes in each way of the "TCP Protocol Spec" and of the HTTP API of nsqd. It also serves the invariants.

package main

import (
	"errors"
	"fmt"
	"hash/crc32"
	"log"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/nsqio/go-nsq"
)

// channels are those of each topic. Only the invariant reads "archive", so a backlog grows there.
var channels = map[string][]string{"orders": {"billing", "shipping", "archive"}, "mails": {"sender"}}

func runAPI() {
	setUp()
	producers := map[string]*nsq.Producer{}
	for _, node := range nsqds {
		producer, err := nsq.NewProducer(node+":4150", config())
		must(err)
		producer.SetLogger(log.Default(), nsq.LogLevelWarning)
		producers[node] = producer
	}
	chores := make(chan struct{})
	go operate(chores)
	serve("/health", func() ([]string, error) { return nil, nil })
	serve("/publish", func() ([]string, error) {
		select {
		case chores <- struct{}{}:
		default:
		}
		results := make(chan error)
		for _, node := range nsqds {
			go func() {
				results <- errors.Join(publish(node, producers[node], "orders"), publish(node, producers[node], "mails"))
			}()
		}
		return nil, errors.Join(<-results, <-results)
	})
	serve("/damaged", noted("damaged"))
	serve("/stops", noted("bad-stop"))
	serve("/lost", lost)
	serve("/waiting", eachNSQD(waiting))
	serve("/discovery", eachNSQD(discovery))
	serve("/metadata", eachNSQD(metadata))
	serve("/connections", eachNSQD(connections))
	must(http.ListenAndServe(":80", nil))
}

func serve(path string, handle func() ([]string, error)) {
	http.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) {
		lines, err := handle()
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		for _, line := range lines[:min(len(lines), 20)] {
			fmt.Fprintln(w, line)
		}
	})
}

// setUp creates the topics and channels, only at the first start. The topic "held" and its channel stay paused.
func setUp() {
	if slices.ContainsFunc(events(), func(e event) bool { return e.kind == "set-up" }) {
		return
	}
	paths := []string{"/topic/create?topic=held", "/channel/create?topic=held&channel=held", "/topic/pause?topic=held", "/channel/pause?topic=held&channel=held"}
	for topic, names := range channels {
		paths = append(paths, "/topic/create?topic="+topic)
		for _, channel := range names {
			paths = append(paths, "/channel/create?topic="+topic+"&channel="+channel)
		}
	}
	for _, node := range nsqds {
		for post(node+":4151", paths...) != nil {
			log.Print("waiting for ", node)
			time.Sleep(500 * time.Millisecond)
		}
	}
	note("set-up", "-", "-")
}

func publish(node string, producer *nsq.Producer, topic string) error {
	way := rand.IntN(5)
	count := 1
	if way >= 3 {
		count = 2 + rand.IntN(5)
	}
	var ids, texts []string
	var bodies [][]byte
	for range count {
		id := fmt.Sprintf("%s-%012x", topic, rand.Uint64()>>16)
		ids = append(ids, id)
		texts = append(texts, body(id))
		bodies = append(bodies, []byte(body(id)))
	}
	note("sent", node, ids...)
	var err error
	switch way {
	case 0:
		err = producer.Publish(topic, bodies[0])
	case 1:
		err = producer.DeferredPublish(topic, 2*time.Second, bodies[0])
	case 2:
		_, err = request("POST", node+":4151/pub?topic="+topic, texts[0])
	case 3:
		err = producer.MultiPublish(topic, bodies)
	case 4:
		_, err = request("POST", node+":4151/mpub?topic="+topic, strings.Join(texts, "\n"))
	}
	if err == nil {
		note("accepted", node, ids...)
	}
	return err
}

// body follows from the id, so that a consumer can verify it.
func body(id string) string {
	return id + " " + strings.Repeat(id, int(crc32.ChecksumIEEE([]byte(id))%16))
}
