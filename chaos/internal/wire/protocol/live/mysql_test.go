//go:build live

package live

import (
	"database/sql"
	"strings"
	"testing"

	_ "github.com/go-sql-driver/mysql"
)

func TestMariaDB(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.certificate()
	options := []string{"--no-defaults", "--datadir=" + h.dir + "/data", "--innodb-log-file-size=4M", "--innodb-flush-method=nosync"}
	h.run(append([]string{"mariadb-install-db"}, append(options, "--skip-test-db")...)...)

	setup := h.write("setup.sql", "CREATE DATABASE shop;\nGRANT ALL ON *.* TO app@'127.0.0.1' IDENTIFIED BY '"+password+"';\n")
	options = append(options, "--bind-address=127.0.0.1", "--port="+h.port, "--socket="+h.dir+"/socket", "--skip-name-resolve",
		"--init-file="+setup, "--ssl-cert="+h.dir+"/cert.pem", "--ssl-key="+h.dir+"/key.pem")
	h.serve("ready for connections", append([]string{"/usr/sbin/mariadbd"}, options...)...)

	open := func(t *testing.T, address, options string) *sql.DB {
		db := must(sql.Open("mysql", "app:"+password+"@tcp("+address+")/shop?multiStatements=true"+options))
		t.Cleanup(func() { db.Close() })
		return db
	}
	direct := open(t, h.address, "")
	must(direct.Exec(`CREATE TABLE charges (id bigint UNIQUE, note longtext); CREATE TABLE orders (paid bool, id int, note text);
		INSERT INTO orders VALUES (false, 123456750, REPEAT('x', 48)); CREATE PROCEDURE report() SELECT 1`))

	compareCharges := func(r *relay) {
		r.t.Helper()
		r.expectStored("INSERT INTO charges", int(must(must(direct.Exec("DELETE FROM charges")).RowsAffected())))
	}
	const charge = "INSERT INTO `charges` (note, id) VALUES (?, ?)"

	t.Run("driver", func(t *testing.T) {
		r := newRelay(t, "mysql-driver", h.address)
		db := open(t, r.address, "")

		must(db.Exec(charge, password, 123456701))
		r.expect("greeting | setup", "login | setup", "reply to login | reply setup", "prepare INSERT INTO charges",
			"INSERT INTO charges | durable id=1 doubt(INSERT INTO charges 1)",
			"reply to INSERT INTO charges | reply durable id=1 stored(INSERT INTO charges 1)")

		var ignored any
		check(db.QueryRow("SELECT paid, id, note FROM orders").Scan(&ignored, &ignored, &ignored))
		check(db.QueryRow("SELECT paid, id FROM orders WHERE paid = ?", false).Scan(&ignored, &ignored))
		mustFail(0, db.QueryRow("SELECT id FROM orders WHERE id = 0").Scan(&ignored))
		r.expect("reply to SELECT FROM orders | reply id=50", "reply to SELECT FROM orders | reply id=50",
			"empty reply to SELECT FROM orders | reply empty")

		tx := must(db.Begin())
		must(tx.Exec(charge, nil, 123456702))
		mustFail(tx.Exec(charge, nil, 123456702))
		must(tx.Exec("SAVEPOINT a; INSERT INTO charges (id) VALUES (123456703); CALL report(); ROLLBACK TO SAVEPOINT a"))
		check(tx.Commit())
		r.expect("BEGIN | tx=1", "error reply to INSERT INTO charges | reply id=2 tx=1",
			"COMMIT | durable id=3 tx=1 doubt(INSERT INTO charges 2)",
			"reply to COMMIT | reply durable id=3 tx=1 stored(INSERT INTO charges 2)")

		mustFail(db.Exec("INSERT INTO charges (id) VALUES (4); SELECT none; INSERT INTO charges (id) VALUES (5)"))
		must(db.Exec("INSERT INTO charges (id) VALUES (4) ON DUPLICATE KEY UPDATE note = 'it\\'s'"))
		must(db.Exec("DELETE FROM orders WHERE id = 0"))
		r.expect("error reply to INSERT INTO charges; SELECT | reply durable …",
			"reply to INSERT INTO charges | reply durable", "empty reply to DELETE FROM orders | reply empty")

		must(db.Exec("SET autocommit = 0"))
		must(db.Exec(charge, nil, 123456706))
		must(db.Exec("ROLLBACK"))
		must(db.Exec(charge, nil, 123456707))
		must(db.Exec("COMMIT"))
		r.expect("INSERT INTO charges | id=6 tx=2", "reply to COMMIT | reply durable id=7 tx=3 stored(INSERT INTO charges 7)")
		compareCharges(r)
	})

	t.Run("shell", func(t *testing.T) {
		r := newRelay(t, "mysql-shell", h.address)
		_, port, _ := strings.Cut(r.address, ":")
		h.run("mariadb", "--no-defaults", "--skip-ssl", "-h", "127.0.0.1", "-P", port, "-u", "app", "-p"+password, "shop", "-e",
			"SELECT id FROM orders; SELECT id FROM charges; INSERT INTO charges (id) VALUES (123456708)")
		r.expect("reply to SELECT FROM orders | reply id=50", "empty reply to SELECT FROM charges | reply empty", "goodbye")
		compareCharges(r)
	})

	t.Run("refuse", func(t *testing.T) {
		r := newRefuser(t, h.address)
		refuseMySQL(r, open(t, r.address, ""))
	})

	t.Run("large", func(t *testing.T) {
		r := newRelay(t, "mysql-large", h.address)
		db := open(t, r.address, "")
		must(db.Exec(charge, strings.Repeat("x", 200_000), "123456709"))
		must(db.Exec("SELECT note FROM charges"))
		r.expect("INSERT INTO charges | durable id=9 doubt(INSERT INTO charges 9)", "reply to SELECT FROM charges | reply")
		compareCharges(r)
	})

	t.Run("TLS", func(t *testing.T) {
		r := newRelay(t, "mysql-tls", h.address)
		db := open(t, r.address, "&tls=skip-verify")
		must(db.Exec("UPDATE orders SET paid = true"))
		r.expect("greeting | setup", "handshake | setup", "about 64 bytes | opaque",
			"reply of about 96 bytes to about 64 bytes | reply opaque")
	})
}
