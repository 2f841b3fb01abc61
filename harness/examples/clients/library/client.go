// Command client is a raftlab client for a store that speaks gRPC, net/rpc, RESP or its own protocol. Implement connect, get and put with
// your store's client library, and disable its retries. `raftlab help client` explains the rest.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"math/rand"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// connection is your library's type for a connection to one node.
// grpc: For gRPC, it is *grpc.ClientConn.
// net/rpc: For net/rpc, it is *rpc.Client.
// resp: For RESP, it is *textproto.Conn of net/textproto. See askRESP at the end.
type connection = interface{ Close() error }

func connect(ctx context.Context, endpoint string) (connection, error) {
	// grpc: return grpc.NewClient("passthrough:///"+endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()))
	// net/rpc: return rpc.Dial("tcp", endpoint)
	// resp: return textproto.Dial("tcp", endpoint)
	return nil, errors.New("fill in the function connect of the client")
}

// get returns the value of op.Key, or errNoKey.
func get(ctx context.Context, c connection, op operation) (string, error) {
	// grpc: reply, err := pb.NewKVClient(c).Get(ctx, &pb.GetRequest{Key: op.Key})
	// grpc: return reply.GetValue(), errorOf(err, reply.GetError())
	// net/rpc: var reply kv.GetReply
	// net/rpc: err := c.Call("KV.Get", &kv.GetArgs{Key: op.Key}, &reply)
	// net/rpc: return reply.Value, errorOf(err, reply.Err)
	// resp: return askRESP(c, "GET", op.Key)
	return "", errorOf(nil, "fill in the function get of the client")
}

// put returns nil only if the write is committed. If your store needs a client ID, use op.Unique with sequence number 1.
func put(ctx context.Context, c connection, op operation) error {
	// grpc: reply, err := pb.NewKVClient(c).Put(ctx, &pb.PutRequest{Key: op.Key, Value: op.Value})
	// grpc: return errorOf(err, reply.GetError())
	// net/rpc: var reply kv.PutReply
	// net/rpc: err := c.Call("KV.Put", &kv.PutArgs{Key: op.Key, Value: op.Value}, &reply)
	// net/rpc: return errorOf(err, reply.Err)
	// resp: _, err := askRESP(c, "SET", op.Key, op.Value)
	// resp: return err
	return errorOf(nil, "fill in the function put of the client")
}

// What your store's errors mean, as regular expressions. After any other error, the outcome is unknown. Instead of declaring a text here, a
// function may return errNoKey or errNotLeader. The defaults are those of RESP.
var (
	noKey     = regexp.MustCompile(`^redis: nil`)        // the key does not exist, as in `^ErrNoKey$`
	notLeader = regexp.MustCompile(`^(MOVED|READONLY) `) // a follower executed nothing, so try the other nodes, as in `^ErrWrongLeader$`
)

// The next four functions are optional.

// statusOf lets the lab check Raft's rules. It returns the node's own "role" (leader, follower or candidate) and "term", and what it knows
// of "commit", "applied", "hash", "last_index", "snapshot" and "vote".
func statusOf(ctx context.Context, c connection) (map[string]any, error) {
	// grpc: reply, err := pb.NewKVClient(c).Status(ctx, &pb.StatusRequest{})
	// grpc: return map[string]any{"role": reply.GetRole(), "term": reply.GetTerm()}, err
	// net/rpc: var reply kv.StatusReply
	// net/rpc: err := c.Call("KV.Status", &kv.StatusArgs{}, &reply)
	// net/rpc: return map[string]any{"role": reply.Role, "term": reply.Term}, err
	// resp: reply, err := askRESP(c, "STATUS")
	// resp: role, term := "", 0
	// resp: fmt.Sscanf(reply, "role %s term %d", &role, &term)
	// resp: return map[string]any{"role": role, "term": term}, err
	return nil, errNoFunction
}

// command executes the command op.Value, and returns when it is done. List yours in x-raftlab, as in client-commands: add,remove,member.
// These three, learner and transfer concern the node op.Other. The command member returns an error unless that node is a voter.
func command(ctx context.Context, c connection, op operation) error {
	// grpc: if op.Value == "remove" { _, err := pb.NewKVClient(c).Remove(ctx, &pb.RemoveRequest{Id: op.Other}); return err }
	// net/rpc: if op.Value == "remove" { return c.Call("KV.Remove", &kv.RemoveArgs{ID: op.Other}, &kv.RemoveReply{}) }
	// resp: if op.Value == "remove" { _, err := askRESP(c, "REMOVE", op.Other); return err }
	return errNoFunction
}

// del deletes op.Key. Add delete to functions in x-raftlab.
func del(ctx context.Context, c connection, op operation) error {
	return errNoFunction
}

// cas atomically writes op.Value if op.Key holds op.Expect. Add cas to functions in x-raftlab.
func cas(ctx context.Context, c connection, op operation) (swapped bool, err error) {
	return false, errNoFunction
}

// The rest fits most stores.

var errNoFunction = errors.New("unknown function")

var (
	errNoKey     = errors.New("no such key")
	errNotLeader = errors.New("not the leader")

	uncertain = regexp.MustCompile(`(?i)timed?.?out|deadline|lost`) // keeps the outcome of a refusal unknown
	notSent   = regexp.MustCompile(`^dial tcp|^rpc error: code = Unavailable desc = connection error: .*while dialing`)
)

// refusalMax is the time in which a follower refuses a write. A later refusal may come from a deposed leader that has it in its log.
const refusalMax = 25 * time.Millisecond

// errorOf returns the error of a call, or else the one that a field of its reply has as text.
func errorOf(err error, text string) error {
	if err != nil || text == "" || text == "OK" {
		return err
	}
	return errors.New(text)
}

type operation struct {
	ID, Session          int64
	Function, Key, Value string
	Expect, Other        string
	Endpoint             string
	Endpoints            map[string]string
	Timeout              float64 // seconds
	Unique               int64   // a random number
}

func (op operation) writes() bool {
	return op.Function == "put" || op.Function == "delete" || op.Function == "cas"
}

type answer struct {
	ID         int64  `json:"id"`
	Session    int64  `json:"session"`
	AllClients bool   `json:"all_clients"`
	Endpoint   string `json:"endpoint"`
	Outcome    string `json:"outcome"`
	Value      any    `json:"value"`
	Swapped    bool   `json:"swapped"`
	Error      string `json:"error,omitempty"`

	refused bool // by a follower
}

// route names the connection of one client of the lab to one node.
type route struct {
	session  int64
	endpoint string
}

var (
	idle    sync.Map // the connection of each route that no operation uses
	leaders sync.Map // by session: the endpoint that has acknowledged its last write

	lastLeader atomic.Value // of all sessions; only the acknowledgement of another node replaces it
)

func execute(op operation) answer {
	if op.Function == "end-session" {
		endSession(op.Session)
		return answer{Outcome: "ok"}
	}

	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(op.Timeout*float64(time.Second)))
	defer cancel()

	a := attempt(ctx, op)
	if op.Function == "status" || op.Function == "command" { // the lab means this very node
		return a
	}
	for _, endpoint := range otherEndpoints(op) {
		if a.refused {
			op.Endpoint = endpoint
			a = attempt(ctx, op)
		}
	}

	a.Endpoint = op.Endpoint
	if a.Outcome != "ok" {
		leaders.Delete(op.Session)
	} else if op.writes() {
		leaders.Store(op.Session, op.Endpoint)
		lastLeader.Store(op.Endpoint)
	}
	return a
}

// otherEndpoints begins with the last leader. The others are shuffled, so that a node that hangs does not stop each search.
func otherEndpoints(op operation) (others []string) {
	for _, endpoint := range op.Endpoints {
		if endpoint != op.Endpoint {
			others = append(others, endpoint)
		}
	}
	rand.Shuffle(len(others), func(a, b int) { others[a], others[b] = others[b], others[a] })

	leader, _ := leaders.Load(op.Session)
	for i := range others {
		if others[i] == leader {
			others[0], others[i] = others[i], others[0]
		}
	}
	return others
}

// attempt keeps the deadline even if the library ignores ctx, as net/rpc does.
func attempt(ctx context.Context, op operation) answer {
	done := make(chan answer, 1)
	go func() { done <- call(ctx, op) }()
	select {
	case a := <-done:
		return a
	case <-ctx.Done():
		return answer{Outcome: "unknown", Error: "timed out"}
	}
}

// call keeps the connection only after a clear reply.
func call(ctx context.Context, op operation) answer {
	var err error
	kept, _ := idle.LoadAndDelete(route{op.Session, op.Endpoint})
	c, isOpen := kept.(connection)
	if !isOpen {
		c, err = connect(ctx, op.Endpoint)
	}
	if err != nil {
		return answer{Outcome: "failed", Error: err.Error()}
	}

	keep := context.AfterFunc(ctx, func() { c.Close() })
	a := send(ctx, c, op)
	isClear := a.Outcome == "ok" || a.refused
	if isClear && keep() {
		idle.Store(route{op.Session, op.Endpoint}, c)
	}
	return a
}

func send(ctx context.Context, c connection, op operation) answer {
	leader, _ := leaders.Load(op.Session)
	hasLed := leader == op.Endpoint || lastLeader.Load() == op.Endpoint
	began := time.Now()

	var swapped bool
	err := errNoFunction
	switch op.Function {
	case "get":
		return read(ctx, c, op)
	case "status":
		return readStatus(ctx, c)
	case "put":
		err = put(ctx, c, op)
	case "delete":
		err = unlessNoKey(del(ctx, c, op))
	case "cas":
		swapped, err = cas(ctx, c, op)
		err = unlessNoKey(err)
	case "command":
		err = command(ctx, c, op)
	}

	a := outcomeOf(err, hasLed || time.Since(began) > refusalMax)
	a.Swapped = swapped
	return a
}

func readStatus(ctx context.Context, c connection) answer {
	fields, err := statusOf(ctx, c)
	if err != nil {
		return outcomeOf(err, false)
	}
	if role, has := fields["role"]; has {
		fields["role"] = strings.ToLower(fmt.Sprint(role))
	}
	return answer{Outcome: "ok", Value: fields}
}

func read(ctx context.Context, c connection, op operation) answer {
	value, err := get(ctx, c, op)
	if err == nil { // any value goes to the checker, even an empty one
		return answer{Outcome: "ok", Value: value}
	}
	return outcomeOf(unlessNoKey(err), false)
}

// unlessNoKey returns nil for an error that only says that the key does not exist.
func unlessNoKey(err error) error {
	if err != nil && noKey.MatchString(err.Error()) || errors.Is(err, errNoKey) {
		return nil
	}
	return err
}

func outcomeOf(err error, mayBeInLog bool) answer {
	if err == nil {
		return answer{Outcome: "ok"}
	}

	text := err.Error()
	refuses := errors.Is(err, errNotLeader) || notLeader.MatchString(text) && !uncertain.MatchString(text)
	switch {
	case notSent.MatchString(text), errors.Is(err, errNoFunction):
		return answer{Outcome: "failed", Error: text}
	case refuses && !mayBeInLog:
		return answer{Outcome: "failed", Error: "read-only: " + text, refused: true}
	}
	return answer{Outcome: "unknown", Error: text}
}

func endSession(session int64) {
	idle.Range(func(key, c any) bool {
		if key.(route).session == session {
			idle.Delete(key)
			c.(connection).Close()
		}
		return true
	})
}

// Each line of the input is an operation. One process serves all clients of the lab, so no operation may wait for another.
func main() {
	operations := json.NewDecoder(os.Stdin)
	answers := json.NewEncoder(os.Stdout)
	var answering sync.Mutex
	var running sync.WaitGroup
	for operations.More() {
		op := operation{Unique: rand.Int63()}
		if err := operations.Decode(&op); err != nil {
			log.Fatal(err)
		}

		running.Add(1)
		go func() {
			defer running.Done()
			a := execute(op)
			a.ID = op.ID
			a.Session = op.Session
			a.AllClients = true

			answering.Lock()
			defer answering.Unlock()
			answers.Encode(a)
		}()
	}
	running.Wait()
}
