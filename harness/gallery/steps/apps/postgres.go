package main

import (
	"context"
	"database/sql"
	"time"

	"github.com/jackc/pgx/v4"
	"github.com/jackc/pgx/v4/pgxpool"
	_ "github.com/lib/pq"
)

const (
	database = "postgres://postgres@db/postgres?sslmode=disable&connect_timeout=3"
	insert   = "INSERT INTO payments (id) VALUES ($1)"
)

// servePq shows https://github.com/lib/pq/issues/939. If the connection closes before the reply to a statement, errRecover of lib/pq
// returns driver.ErrBadConn, and database/sql executes the statement again.
func servePq() error {
	db, err := sql.Open("postgres", database)
	if err != nil {
		return err
	}
	return serve(func(id string) error { return insertWithPq(db, id) })
}

// servePgx shows https://github.com/jackc/pgx/pull/712. If BEGIN fails, Pool.BeginTx of v4.6.0 does not release the connection.
func servePgx() error {
	pool, err := pgxpool.Connect(context.Background(), database+"&pool_max_conns=4")
	if err != nil {
		return err
	}

	return serve(func(id string) error {
		ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
		defer cancel()

		tx, err := pool.BeginTx(ctx, pgx.TxOptions{})
		if err != nil {
			return err
		}
		defer tx.Rollback(ctx)

		_, err = tx.Exec(ctx, insert, id)
		if err != nil {
			return err
		}
		return tx.Commit(ctx)
	})
}
