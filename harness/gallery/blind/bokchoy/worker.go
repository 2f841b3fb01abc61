// The worker: "Worker Concurrency", "Retries", "Timeout", "Catch events", "Store results" and "Core middlewares" of the README.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/thoas/bokchoy"
	"github.com/thoas/bokchoy/middleware"
)

var errPlanned = errors.New("planned refusal")

func planned(err error) bool {
	return err != nil && strings.Contains(err.Error(), errPlanned.Error())
}

func runWorker(name string) {
	ctx := context.Background()
	concurrency, err := strconv.Atoi(os.Getenv("CONCURRENCY"))
	if err != nil {
		log.Fatal(err)
	}
	engine := connect(bokchoy.WithDisableOutput(true), bokchoy.WithTracer(&tracer{worker: name, last: map[string]time.Time{}}))
	engine.Use(middleware.Recoverer)
	engine.Use(middleware.RequestID)
	for _, queueName := range []string{shared, "tasks." + name} {
		queue := engine.Queue(queueName)
		queue.HandleFunc(handle, bokchoy.WithConcurrency(concurrency))
		queue.OnSuccessFunc(func(r *bokchoy.Request) error {
			note(entry{Event: "succeeded", ID: fmt.Sprint(r.Task.Payload)})
			return nil
		})
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		<-signals
		log.Print("Received signal, gracefully stopping")
		engine.Stop(ctx)
	}()
	go serve()
	note(entry{Event: "up", Worker: name, Consumers: 2 * concurrency})
	err = engine.Run(ctx)
	if err != nil {
		log.Fatal(err)
	}
	note(entry{Event: "down", Worker: name})
}

// handle executes a task. Its payload is a name that begins with its kind.
func handle(r *bokchoy.Request) error {
	id := fmt.Sprint(r.Task.Payload)
	if kindOf(id) == "probe" {
		r.Task.Result = id
		return nil
	}
	note(entry{Event: "started", ID: id})
	switch kindOf(id) {
	case "slow":
		time.Sleep(400 * time.Millisecond)
	case "overlong":
		time.Sleep(2 * time.Second)
		return nil
	case "failing":
		return errPlanned
	case "flaky":
		if r.Task.MaxRetries == retries {
			return errPlanned
		}
	default:
		time.Sleep(20 * time.Millisecond)
	}
	r.Task.Result = id
	note(entry{Event: "done", ID: id})
	return nil
}
