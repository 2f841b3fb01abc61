//go:build live

package live

import (
	"database/sql"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/redis/go-redis/v9"

	"raftlab/chaos/internal/wire/protocol"
	"raftlab/chaos/internal/wire/protocol/transcript"
)

// A refuser is a relay that answers a request with an error.
type refuser struct {
	t       *testing.T
	address string

	mu   sync.Mutex
	code string // for the next request that can get it
}

// newRefuser needs clients that close their connections before the end of the test.
func newRefuser(t *testing.T, server string) *refuser {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	r := &refuser{t: t, address: listener.Addr().String()}

	var running sync.WaitGroup
	running.Go(func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			c := &refusedConn{refuser: r, client: client, server: must(net.Dial("tcp", server)), decoder: protocol.NewConn(transcript.IsID)}
			client.SetDeadline(time.Now().Add(patience))
			running.Go(func() { c.read(c.client, c.fromClient) })
			running.Go(func() { c.read(c.server, c.fromServer) })
		}
	})
	t.Cleanup(func() {
		listener.Close()
		running.Wait()
	})
	return r
}

// refuse makes a call get an error, which the client must report with this text.
func (r *refuser) refuse(code, text string, call func() error) {
	r.t.Helper()
	r.mu.Lock()
	r.code = code
	r.mu.Unlock()

	if err := call(); !strings.Contains(fmt.Sprint(err), text) {
		r.t.Errorf("with %s, the client says %v, want %q", code, err, text)
	}
}

type refusedConn struct {
	*refuser
	client, server net.Conn
	decoder        *protocol.Conn
	refusal        *protocol.Refusal
	answer         []byte
}

func (c *refusedConn) read(from net.Conn, take func([]byte)) {
	defer c.client.Close()
	defer c.server.Close()

	buffer := make([]byte, 32<<10)
	for size, err := from.Read(buffer); err == nil; size, err = from.Read(buffer) {
		c.mu.Lock()
		take(buffer[:size])
		c.mu.Unlock()
	}
}

func (c *refusedConn) fromClient(data []byte) {
	if m := c.decoder.Feed(true, data, false); c.code == "" || !strings.Contains(m.Errors, c.code) {
		c.server.Write(data)
		return
	}

	c.refusal = new(c.decoder.Refuse(data, c.code))
	c.code = ""
	c.answer = nil
	c.server.Write(c.refusal.Instead)
	c.fromServer(nil)
}

func (c *refusedConn) fromServer(data []byte) {
	if c.refusal != nil {
		c.answer = append(c.answer, data...)
		if data = c.refusal.Reply(c.answer); data == nil {
			return
		}
		if c.refusal.Closes {
			defer c.client.Close()
		}
		c.refusal = nil
	}

	c.decoder.Feed(false, data, false)
	c.client.Write(data)
}

// session is one connection of SQL, with an empty table `refused`.
type session struct {
	t *testing.T
	*sql.Conn
}

func newSession(t *testing.T, db *sql.DB) session {
	s := session{t, must(db.Conn(t.Context()))}
	t.Cleanup(func() {
		s.Close()
		db.Close()
	})
	s.do("CREATE TEMPORARY TABLE refused (id int)")
	return s
}

func (s session) call(statement string, values ...any) func() error {
	return func() error {
		_, err := s.ExecContext(s.t.Context(), statement, values...)
		return err
	}
}

func (s session) do(statements ...string) {
	for _, statement := range statements {
		check(s.call(statement)())
	}
}

func (s session) wantRows(want int) {
	s.t.Helper()
	var got int
	if err := s.QueryRowContext(s.t.Context(), "SELECT count(*) FROM refused").Scan(&got); err != nil || got != want {
		s.t.Errorf("the table has %d rows, with the error %v; want %d", got, err, want)
	}
}

const insert = "INSERT INTO refused VALUES (1)"

func refusePostgres(r *refuser, db *sql.DB) {
	s := newSession(r.t, db)
	prepared := s.call("INSERT INTO refused VALUES ($1)", 1)
	r.refuse("57014", "canceling statement", prepared)
	check(prepared())
	s.wantRows(1)

	r.refuse("40P01", "deadlock detected", s.call("BEGIN; "+insert))
	mustFail(0, prepared()) // the transaction is aborted
	s.do("ROLLBACK", "BEGIN", insert, "SAVEPOINT a")
	r.refuse("40P01", "deadlock detected", prepared)
	s.do("ROLLBACK TO a", "COMMIT")
	s.wantRows(2)

	s.do("BEGIN ISOLATION LEVEL SERIALIZABLE", insert)
	r.refuse("40001", "could not serialize", s.call("COMMIT"))
	s.wantRows(2)
}

func refuseMySQL(r *refuser, db *sql.DB) {
	s := newSession(r.t, db)
	s.do("BEGIN", insert)
	r.refuse("1205", "1205 (HY000)", s.call(insert))
	s.wantRows(1)
	r.refuse("1213", "1213 (40001)", s.call(insert))
	s.wantRows(0)

	s.do("BEGIN", insert)
	r.refuse("1205", "1205 (HY000)", s.call("COMMIT"))
	s.wantRows(0)
	r.refuse("1213", "1213 (40001)", s.call("INSERT INTO refused VALUES (?)", 1))
}

// refuseRedis compares the lab's READONLY with that of the server.
func refuseRedis(r *refuser, direct *redis.Client) {
	ctx := r.t.Context()
	db := redis.NewClient(&redis.Options{Addr: r.address, Password: password, ReadTimeout: patience, MaxRetries: -1, PoolSize: 1})
	defer db.Close()

	incr := func() error { return db.Incr(ctx, "refused").Err() }
	transaction := func() error {
		results, err := db.TxPipelined(ctx, func(p redis.Pipeliner) error {
			p.Exists(ctx, "refused")
			return p.Incr(ctx, "refused").Err()
		})
		if err != nil {
			return fmt.Errorf("%w: %v", err, results)
		}
		return nil
	}
	for _, call := range []func() error{incr, transaction} {
		check(direct.Do(ctx, "REPLICAOF", "127.0.0.1", "0").Err())
		genuine := call()
		check(direct.Do(ctx, "REPLICAOF", "NO", "ONE").Err())
		r.refuse("READONLY", genuine.Error(), call)
	}

	check(db.Do(ctx, "MULTI").Err())
	check(db.Do(ctx, "INCR", "refused").Err())
	r.refuse("BUSY", "EXECABORT", func() error { return db.Do(ctx, "EXEC").Err() })

	check(db.Do(ctx, "WATCH", "watched").Err())
	r.refuse("MISCONF", "EXECABORT", transaction)
	check(direct.Incr(ctx, "watched").Err())
	check(transaction())
	if count := must(direct.Get(ctx, "refused").Int()); count != 1 {
		r.t.Errorf("the server has executed %d writes, want 1", count)
	}
}
