//go:build live

package live

import (
	"database/sql"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	_ "github.com/lib/pq"
)

func TestPostgreSQL(t *testing.T) {
	t.Parallel()
	folders := must(filepath.Glob("/usr/lib/postgresql/*/bin"))
	if len(folders) == 0 {
		t.Fatal("PostgreSQL is not installed")
	}

	h := newHost(t)
	h.stop = syscall.SIGQUIT // so that it frees its shared memory
	h.certificate()
	h.run(folders[0]+"/initdb", "--no-sync", "-D", "data", "-U", "app", "-A", "scram-sha-256", "--pwfile", h.write("password", password))
	h.serve("ready to accept connections", folders[0]+"/postgres", "-D", "data", "-h", "127.0.0.1", "-p", h.port, "-k", h.dir, "-F",
		"-c", "ssl=on", "-c", "ssl_cert_file=../cert.pem", "-c", "ssl_key_file=../key.pem")

	url := func(address, mode string) string {
		return "postgres://app:" + password + "@" + address + "/postgres?sslmode=" + mode
	}
	ctx := t.Context()
	direct := must(pgx.Connect(ctx, url(h.address, "disable")))
	must(direct.Exec(ctx, `CREATE TABLE charges (id bigint UNIQUE, note text); CREATE TABLE orders (id int, paid bool);
		CREATE TABLE late (id int UNIQUE DEFERRABLE INITIALLY DEFERRED); INSERT INTO orders VALUES (123456750, false)`))

	compareCharges := func(r *relay) {
		r.t.Helper()
		r.expectStored("INSERT INTO charges", int(must(direct.Exec(ctx, "DELETE FROM charges")).RowsAffected()))
	}

	t.Run("pgx", func(t *testing.T) {
		const charge = "INSERT INTO charges VALUES ($1)"
		r := newRelay(t, "postgres-pgx", h.address)
		db := must(pgx.Connect(ctx, url(r.address, "disable")))
		r.expect("login | setup", "reply to login | reply setup")

		must(db.Exec(ctx, charge, 123456701))
		r.expect("prepare INSERT INTO charges", "reply to prepare INSERT INTO charges | reply",
			"INSERT INTO charges | durable id=1 doubt(INSERT INTO charges 1)",
			"reply to INSERT INTO charges | reply durable id=1 stored(INSERT INTO charges 1)")

		tx := must(db.Begin(ctx))
		var id int
		check(tx.QueryRow(ctx, "select id from orders for update").Scan(&id))
		must(tx.Exec(ctx, charge, 123456702))
		must(tx.Exec(ctx, "SAVEPOINT a"))
		must(tx.Exec(ctx, charge, 123456703))
		mustFail(tx.Exec(ctx, charge, 123456703))
		must(tx.Exec(ctx, "ROLLBACK TO a"))
		check(tx.Commit(ctx))
		r.expect("BEGIN | tx=1", "reply to SELECT FROM orders | reply id=50 tx=1", "INSERT INTO charges | id=2 tx=1",
			"error reply to INSERT INTO charges | reply id=3 tx=1", "COMMIT | durable id=3 tx=1 doubt(INSERT INTO charges 2)",
			"reply to COMMIT | reply durable id=3 tx=1 stored(INSERT INTO charges 2)")

		tx = must(db.Begin(ctx))
		must(tx.Exec(ctx, "UPDATE orders SET paid = true WHERE id = $1", 7))
		check(tx.Commit(ctx))
		r.expect("empty reply to UPDATE orders | reply empty tx=2", "COMMIT | tx=2")

		batch := &pgx.Batch{}
		batch.Queue(charge, 123456704)
		batch.Queue(charge, 123456705)
		batch.Queue("UPDATE orders SET paid = true WHERE id = $1", 7)
		check(db.SendBatch(ctx, batch).Close())

		r.expect("reply to INSERT INTO charges; UPDATE orders | reply durable id=4 stored(INSERT INTO charges 4) stored(INSERT INTO charges 5)")

		batch = &pgx.Batch{}
		batch.Queue(charge, 123456706)
		batch.Queue(charge, 123456706)
		mustFail(0, db.SendBatch(ctx, batch).Close())
		mustFail(db.Exec(ctx, "BEGIN; INSERT INTO charges VALUES (123456707); INSERT INTO late VALUES (1), (1); COMMIT"))
		mustFail(db.Exec(ctx, "BEGIN; INSERT INTO charges VALUES (123456708); SELECT 1/0"))
		must(db.Exec(ctx, "COMMIT"))
		must(db.Exec(ctx, "BEGIN; INSERT INTO charges VALUES (123456709); ROLLBACK"))
		r.expect("error reply to INSERT INTO charges | reply durable id=6", "error reply to COMMIT | reply durable id=8 tx=4")

		must(db.CopyFrom(ctx, pgx.Identifier{"late"}, []string{"id"}, pgx.CopyFromRows([][]any{{5}})))
		must(db.Exec(ctx, "CREATE USER other PASSWORD '"+password+"'"))
		must(db.Exec(ctx, "LISTEN jobs"))
		must(direct.Exec(ctx, "NOTIFY jobs, '123456710'"))
		must(db.WaitForNotification(ctx))
		must(db.Exec(ctx, "UNLISTEN *"))
		r.expect("reply to COPY late | reply durable", "CREATE | durable",
			"notification jobs | durable id=10 waits(LISTEN jobs)", "UNLISTEN")
		compareCharges(r)
	})

	t.Run("pq", func(t *testing.T) {
		r := newRelay(t, "postgres-pq", h.address)
		db := must(sql.Open("postgres", url(r.address, "disable")))
		defer db.Close()

		tx := must(db.Begin())
		statement := must(tx.Prepare(`/* pay */ insert into public."charges" values ($1, $2)`))
		must(statement.Exec(123456711, password))
		check(tx.Commit())
		r.expect("BEGIN | tx=1", "prepare INSERT INTO charges | tx=1", "INSERT INTO charges | id=11 tx=1",
			"reply to COMMIT | reply durable id=11 tx=1 stored(INSERT INTO charges 11)")

		must(db.Exec("INSERT INTO charges VALUES ($1) ON CONFLICT DO NOTHING", 123456711))
		must(db.Query("SELECT * FROM orders WHERE id = 0")).Close()
		r.expect("empty reply to INSERT INTO charges | reply empty durable id=11", "empty reply to SELECT FROM orders | reply empty")
		compareCharges(r)
	})

	for _, driver := range []string{"pgx", "postgres"} {
		t.Run("refuse "+driver, func(t *testing.T) {
			r := newRefuser(t, h.address)
			refusePostgres(r, must(sql.Open(driver, url(r.address, "disable"))))
		})
	}

	t.Run("large", func(t *testing.T) {
		r := newRelay(t, "postgres-large", h.address)
		db := must(pgx.Connect(ctx, url(r.address, "disable")))
		must(db.Exec(ctx, "INSERT INTO charges VALUES ($1, $2)", "123456712", strings.Repeat("x", 200_000)))
		must(db.Exec(ctx, "SELECT note FROM charges, generate_series(1, 2)"))
		r.expect("INSERT INTO charges | durable id=12 doubt(INSERT INTO charges 12)", "reply to SELECT FROM charges | reply")
		compareCharges(r)
	})

	t.Run("TLS", func(t *testing.T) {
		r := newRelay(t, "postgres-tls", h.address)
		db := must(pgx.Connect(ctx, url(r.address, "require")))
		r.expect("handshake | setup", "reply to handshake | reply setup", "handshake | setup")

		must(db.Exec(ctx, "UPDATE orders SET paid = true"))
		r.expect("about 64 bytes | opaque", "reply of about 64 bytes to about 64 bytes | reply opaque")
	})
}
