//go:build !mended

package main

import (
	"database/sql"

	"github.com/go-redis/redis/v7"
	"github.com/hibiken/asynq"
)

func insertWithPq(db *sql.DB, id string) error {
	_, err := db.Exec(insert, id)
	return err
}

func broker() *redis.Client { return redis.NewClient(&redis.Options{Addr: "redis:6379"}) }

func newTask(name string, payload map[string]any) *asynq.Task {
	return &asynq.Task{Type: name, Payload: payload}
}
