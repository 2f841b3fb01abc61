// Command nats executes operations of raftlab on a NATS JetStream key-value bucket.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"raftlab/gallery/client"
)

// If confirm is true, each get proves that its value is the latest: it writes the value back, on the condition that the revision
// has not changed. If the key does not exist, the get creates it with an empty value. The client reports an empty value as null,
// as for a missing key.
var confirm = os.Getenv("CONFIRM") == "true"

const (
	bucketName = "lab"
	streamName = "KV_" + bucketName
	replicas   = 3
)

// session is the state of one client.
type session struct {
	lasts      context.Context
	monitoring http.Transport
	stream     stream
}

// store is the connection of a client to one server.
type store struct {
	*session
	endpoint string
	data     *nats.Conn
	js       jetstream.JetStream
	bucket   jetstream.KeyValue
}

// connect returns a connection that ends with the session.
func (s *store) connect(options ...nats.Option) (*nats.Conn, error) {
	conn, err := nats.Connect("nats://"+s.endpoint, append(options, nats.NoReconnect(), nats.IgnoreDiscoveredServers())...)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(s.lasts, conn.Close)
	conn.SetClosedHandler(func(*nats.Conn) { stop() })
	return conn, nil
}

// bucketConfig has the variables HISTORY and COMPRESS, which the alternatives in the compose file set.
func bucketConfig() jetstream.KeyValueConfig {
	history, _ := strconv.ParseUint(os.Getenv("HISTORY"), 10, 8) // 0 selects the default
	return jetstream.KeyValueConfig{Bucket: bucketName, Replicas: replicas, History: uint8(history), Compression: os.Getenv("COMPRESS") == "true"}
}

// open returns the bucket, and creates it if it does not exist.
func (s *store) open(ctx context.Context) (jetstream.KeyValue, error) {
	if s.data != nil && s.data.IsConnected() {
		return s.bucket, nil
	}
	conn, err := s.connect()
	if err != nil {
		return nil, err
	}
	js, err := jetstream.New(conn)
	if err == nil {
		s.bucket, err = js.KeyValue(ctx, bucketName)
	}
	if errors.Is(err, jetstream.ErrBucketNotFound) {
		s.bucket, err = js.CreateKeyValue(ctx, bucketConfig())
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	s.data = conn
	s.js = js
	return s.bucket, nil
}

func (s *store) do(ctx context.Context, op client.Operation) client.Answer {
	if op.Function == "status" {
		return s.status(ctx)
	}
	kv, err := s.open(ctx)
	if err != nil {
		return client.Failed(fmt.Errorf("nothing was sent: %w", err))
	}
	switch op.Function {
	case "change":
		return change(ctx, kv, op)
	case "watch":
		return s.watch(ctx, kv, op)
	case "command":
		return s.command(ctx, op)
	case "peek":
		return read(s.peek(ctx, op.Key))
	case "put":
		_, err := kv.PutString(ctx, op.Key, string(op.Value))
		return written(client.OK(), err)
	case "delete":
		return written(client.OK(), kv.Delete(ctx, op.Key))
	case "cas":
		entry, err := kv.Get(ctx, op.Key)
		if err != nil {
			return client.Failed(err)
		}
		value, swapped := []byte(op.Value), string(entry.Value()) == string(op.Expect)
		if !swapped {
			value = entry.Value()
		}
		// Update succeeds only if the value that was read is the latest. If this value is not the expected one, Update writes it
		// back unchanged.
		_, err = kv.Update(ctx, op.Key, value, entry.Revision())
		return written(client.Swapped(swapped), err)
	}
	return read(get(ctx, kv, op.Key))
}

func read(value []byte, err error) client.Answer {
	if err != nil {
		return client.Failed(err)
	}
	if len(value) == 0 {
		return client.Value(nil)
	}
	return client.Value(string(value))
}

// get tries again if it has read an old value. It pauses first, because a replica that is behind would refuse hundreds of tries.
func get(ctx context.Context, kv jetstream.KeyValue, key string) ([]byte, error) {
	for pause := 2 * time.Millisecond; ; pause *= 2 {
		value, err := getOnce(ctx, kv, key)
		if !refused(err) {
			return value, err
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(pause):
		}
	}
}

func getOnce(ctx context.Context, kv jetstream.KeyValue, key string) (value []byte, err error) {
	entry, err := kv.Get(ctx, key)
	missing := errors.Is(err, jetstream.ErrKeyNotFound)
	if err != nil && !missing {
		return nil, err
	}
	if !missing {
		value = entry.Value()
	}
	switch {
	case !confirm:
		return value, nil
	case missing:
		_, err = kv.Create(ctx, key, nil)
	default:
		_, err = kv.Update(ctx, key, value, entry.Revision())
	}
	return value, err
}

// refused reports whether a server has refused to write because the key has another revision.
func refused(err error) bool {
	return errors.Is(err, jetstream.ErrKeyExists) || errors.Is(err, jetstream.ErrKeyRevisionMismatch)
}

// written returns the answer to a write. A server that refuses a write because of its revision has stored nothing.
// ErrNoStreamResponse means that no server has received the message. After all other errors, the message may be stored.
func written(ok client.Answer, err error) client.Answer {
	switch {
	case err == nil:
		return ok
	case errors.Is(err, jetstream.ErrNoStreamResponse), refused(err):
		return client.Failed(err)
	}
	return client.Unknown(err)
}

// status asks the monitoring port of the server for the state of the Raft group of the bucket. Release 2.10.22 tells it only there.
func (s *store) status(ctx context.Context) client.Answer {
	host, _, _ := net.SplitHostPort(s.endpoint)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+net.JoinHostPort(host, "8222")+"/raftz?acc=$G", nil)
	if err != nil {
		return client.Failed(err)
	}
	reply, err := s.monitoring.RoundTrip(request)
	if err != nil {
		return client.Failed(err)
	}
	defer reply.Body.Close()
	var groups map[string]map[string]struct {
		State string
		Term  uint64
		Led   bool   `json:"ever_had_leader"`
		Index uint64 `json:"pindex"`
		WAL   struct {
			First uint64 `json:"first_seq"` // the log begins after the latest snapshot
		}
	}
	if err := json.NewDecoder(reply.Body).Decode(&groups); err != nil {
		return client.Failed(fmt.Errorf("%s: %w", reply.Status, err))
	}
	for name, group := range groups["$G"] {
		isNew := !group.Led && group.Index == 0      // after the command add, a server does not know its former term
		if strings.HasPrefix(name, "S-") && !isNew { // the group of a stream; the names of consumer groups begin with C-
			return client.Value(map[string]any{"role": strings.ToLower(group.State), "term": group.Term, "snapshot": max(group.WAL.First, 1) - 1})
		}
	}
	return client.Failed(errors.New("the server has no Raft group for the bucket yet"))
}

func main() {
	client.ServeAll(func(ctx context.Context) func(string) client.Handler {
		s := &session{lasts: ctx}
		context.AfterFunc(ctx, s.monitoring.CloseIdleConnections)
		return func(endpoint string) client.Handler { return (&store{session: s, endpoint: endpoint}).do }
	})
}
