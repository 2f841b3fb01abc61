package main

import (
	"fmt"
	"os"
	"time"

	"github.com/hibiken/asynq"
)

func serveAsynq() error {
	client := asynq.NewClient(broker())
	return serve(func(id string) error {
		due := time.Time{} // Schedule enqueues a task at once if its time has passed
		return client.Schedule(newTask("book", map[string]any{"payment": id}), due)
	})
}

// work shows https://github.com/hibiken/asynq/issues/55. If Redis misses that a task is done, v0.1.0 leaves it in progress.
//
// Both releases also leave a task in progress if the reply to BRPOPLPUSH is lost. That is another bug, so the invariant asks only about
// the tasks in /tmp/booked. The file starts empty, because a starting worker puts all tasks in progress back into the queue.
func work() error {
	booked, err := os.Create("/tmp/booked")
	if err != nil {
		return err
	}
	defer booked.Close()

	book := func(task *asynq.Task) error {
		id, err := task.Payload.GetString("payment")
		if err != nil {
			return err
		}

		time.Sleep(50 * time.Millisecond) // the work
		_, err = fmt.Fprintln(booked, id)
		return err
	}
	asynq.NewBackground(broker(), &asynq.Config{Concurrency: 4}).Run(asynq.HandlerFunc(book))
	return nil
}
