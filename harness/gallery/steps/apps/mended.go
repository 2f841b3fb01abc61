//go:build mended

package main

import (
	"database/sql"

	"github.com/hibiken/asynq"
)

// insertWithPq avoids the bug, which lib/pq v1.12.3 still has. A transaction is bound to one connection, so database/sql does not repeat
// its statements.
func insertWithPq(db *sql.DB, id string) error {
	tx, err := db.Begin()
	if err != nil {
		return err
	}
	defer tx.Rollback()

	_, err = tx.Exec(insert, id)
	if err != nil {
		return err
	}
	return tx.Commit()
}

func broker() asynq.RedisConnOpt { return &asynq.RedisClientOpt{Addr: "redis:6379"} }

var newTask = asynq.NewTask
