// Command client executes operations of raftlab on one server of ZooKeeper.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"

	"raftlab/gallery/client"
)

// If syncs is true, the client sends a sync before each read. The server then catches up with the leader before it answers.
var syncs = os.Getenv("SYNC") != ""

// If follows is true, the client follows the recipes, and its reads are linearizable.
var follows = os.Getenv("RECIPES") != ""

type store struct {
	lasts    context.Context // as long as the client
	endpoint string
	conn     *connection
	hangUp   context.CancelFunc // closes conn in the background, which takes up to a second
}

func (s *store) do(ctx context.Context, op client.Operation) client.Answer {
	if op.Function == "status" {
		return status(ctx, s.endpoint)
	}
	if words := letters[string(op.Value)]; op.Function == "command" && words != nil {
		return askAll(ctx, s.endpoint, words)
	}
	if s.conn == nil {
		conn, _, err := zk.Connect([]string{s.endpoint}, 4*time.Second, zk.WithLogger(log.New(io.Discard, "", 0)))
		if err != nil {
			return client.Failed(err)
		}
		open, hangUp := context.WithCancel(s.lasts)
		context.AfterFunc(open, conn.Close)
		s.conn = &connection{Conn: conn, endpoint: s.endpoint}
		s.hangUp = hangUp
	}
	for s.conn.State() != zk.StateHasSession {
		select {
		case <-ctx.Done():
			return client.Failed(errors.New("the server did not open a session in time"))
		case <-time.After(5 * time.Millisecond):
		}
	}
	conn, answers := s.conn, make(chan client.Answer, 1) // the library has no timeout for a request
	go func() { answers <- conn.do(ctx, op) }()
	select {
	case answer := <-answers:
		return answer
	case <-ctx.Done():
		s.hangUp()
		s.conn = nil
		return client.Unknown(ctx.Err())
	}
}

// execute does not support delete. The versions of a znode start again after it is deleted and created again. A cas could
// therefore overwrite a newer value.
func execute(conn *zk.Conn, op client.Operation) client.Answer {
	if op.Function == "command" {
		return answer(client.OK(), reconfigure(conn, op))
	}
	path := "/" + op.Key
	if op.Function == "put" {
		_, err := conn.Set(path, []byte(op.Value), -1)
		if errors.Is(err, zk.ErrNoNode) {
			_, err = conn.Create(path, []byte(op.Value), 0, zk.WorldACL(zk.PermAll))
		}
		return answer(client.OK(), err)
	}
	reads := op.Function == "get" || op.Function == "peek" // each server answers from its own copy
	if syncs && op.Function != "peek" {
		if _, err := conn.Sync(path); err != nil {
			return client.Failed(err)
		}
	}
	value, stat, err := conn.Get(path)
	switch {
	case errors.Is(err, zk.ErrNoNode) && reads:
		return client.Value(nil)
	case errors.Is(err, zk.ErrNoNode):
		return client.Swapped(false)
	case err != nil:
		return client.Failed(err)
	case reads:
		return client.Value(string(value))
	case string(value) != string(op.Expect):
		return client.Swapped(false)
	}
	if _, err = conn.Set(path, []byte(op.Value), stat.Version); errors.Is(err, zk.ErrBadVersion) {
		return client.Swapped(false) // another client has changed the value since the read
	}
	return answer(client.Swapped(true), err)
}

func answer(ok client.Answer, err error) client.Answer {
	switch {
	case err == nil:
		return ok
	case errors.Is(err, zk.ErrNodeExists): // another client has created the znode after Set had failed
		return client.Failed(err)
	}
	return client.Unknown(err)
}

// status reads the role of a server. The upper half of the transaction id is the epoch, which grows with each new leader.
func status(ctx context.Context, endpoint string) client.Answer {
	text, err := ask(ctx, endpoint, "srvr")
	if err != nil {
		return client.Failed(err)
	}
	fields := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		fields[name] = value
	}
	transaction, err := strconv.ParseUint(fields["Zxid"], 0, 64)
	if err != nil {
		return client.Failed(fmt.Errorf("srvr: %s", text)) // a server without a majority reports no Zxid
	}
	return client.Role(fields["Mode"], transaction>>32)
}

func main() {
	client.ServeAll(func(ctx context.Context) func(string) client.Handler {
		return func(endpoint string) client.Handler { return (&store{lasts: ctx, endpoint: endpoint}).do }
	})
}
