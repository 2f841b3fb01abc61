// The producer: "Delayed tasks", "Priority tasks", "Retries", "Timeout" and "Helpers" of the README.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/thoas/bokchoy"
)

const retries = 2

var kinds = []string{"plain", "plain", "plain", "plain", "slow", "priority", "delayed", "delayed", "flaky", "failing", "overlong", "canceled"}

type api struct {
	queues map[string]*bokchoy.Queue
}

func runAPI() {
	engine := connect(bokchoy.WithDisableOutput(true))
	a := api{queues: map[string]*bokchoy.Queue{}}
	for _, name := range queues {
		a.queues[name] = engine.Queue(name)
	}
	route("/publish", a.publish)
	route("/waiting", a.waiting)
	route("/results", a.results)
	route("/probe", a.probe)
	serve()
}

func route(path string, answer func(context.Context, io.Writer) error) {
	http.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
		err := answer(context.Background(), w)
		if err != nil {
			log.Printf("error: %s: %v", path, err)
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
}

// publish publishes two tasks, each of a random kind and to a random queue.
func (a api) publish(ctx context.Context, _ io.Writer) error {
	for range 2 {
		err := a.publishOne(ctx, queues[rand.IntN(len(queues))], kinds[rand.IntN(len(kinds))])
		if err != nil {
			return err
		}
	}
	return nil
}

func (a api) publishOne(ctx context.Context, queue, kind string) error {
	id := fmt.Sprintf("%s-%012x", kind, rand.Int64N(1<<48))
	options := []bokchoy.Option{bokchoy.WithTTL(time.Hour), bokchoy.WithMaxRetries(0)}
	var delay time.Duration
	switch kind {
	case "priority":
		options = append(options, bokchoy.WithCountdown(-1))
	case "delayed", "canceled":
		delay = time.Duration(3+rand.IntN(4)) * time.Second
		options = append(options, bokchoy.WithCountdown(delay))
	case "flaky", "failing":
		options = append(options, bokchoy.WithMaxRetries(retries), bokchoy.WithRetryIntervals([]time.Duration{time.Second, 2 * time.Second}))
	case "overlong":
		options = append(options, bokchoy.WithTimeout(time.Second))
	}
	due := time.Now().Add(delay)
	task, err := a.queues[queue].Publish(ctx, id, options...)
	if err != nil {
		return err
	}
	note(entry{Event: "accepted", ID: id, Queue: queue, Task: task.ID, Due: due})
	if kind != "canceled" {
		return nil
	}
	_, err = a.queues[queue].Cancel(ctx, task.ID)
	if err != nil {
		return err
	}
	note(entry{Event: "canceled", ID: id})
	return nil
}

// waiting names the queues that still hold tasks.
func (a api) waiting(ctx context.Context, w io.Writer) error {
	for _, name := range queues {
		stats, err := a.queues[name].Count(ctx)
		if err != nil {
			return err
		}
		if stats.Total > 0 {
			fmt.Fprintf(w, "%s has %d waiting and %d delayed tasks\n", name, stats.Direct, stats.Delayed)
		}
	}
	return nil
}

// results names the successful tasks whose result is missing, although no worker has had trouble since their publication.
func (a api) results(ctx context.Context, w io.Writer) error {
	book := readLedger()
	for _, id := range book.ids {
		t := book.tasks[id]
		if t.done == 0 || t.accepted.Task == "" || book.disturbed(t) {
			continue
		}
		task, err := a.queues[t.accepted.Queue].Get(ctx, t.accepted.Task)
		if err != nil {
			fmt.Fprintf(w, "%s: %v\n", id, err)
			continue
		}
		if !task.IsStatusSucceeded() || task.Result != id || t.succeeded != 1 {
			fmt.Fprintf(w, "%s is %s with the result %v and %d events of success\n", id, task.StatusDisplay(), task.Result, t.succeeded)
		}
	}
	return nil
}

// probe publishes a direct and a delayed task to each queue, and names those that do not succeed.
func (a api) probe(ctx context.Context, w io.Writer) error {
	var tasks []*bokchoy.Task
	choices := [][]bokchoy.Option{nil, {bokchoy.WithCountdown(time.Second)}}
	for _, name := range queues {
		for _, options := range choices {
			task, err := a.queues[name].Publish(ctx, "probe", options...)
			if err != nil {
				return err
			}
			tasks = append(tasks, task)
		}
	}
	time.Sleep(4 * time.Second)
	for i, published := range tasks {
		task, err := a.queues[published.Name].Get(ctx, published.ID)
		if err != nil {
			return err
		}
		if !task.IsStatusSucceeded() {
			fmt.Fprintf(w, "a new %s task in %s is %s\n", []string{"direct", "delayed"}[i%2], published.Name, task.StatusDisplay())
		}
	}
	return nil
}
