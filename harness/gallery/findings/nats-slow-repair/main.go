// Command nats-slow-repair starts three NATS servers and shows that two of them accept no write for a long time, if one is a
// former leader with writes that it could not commit. The exit code is 1 if the two servers accept no write for more than 20 s.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// patience allows for two elections: maxElectionTimeoutDefault in server/raft.go is 9 s.
const patience = 20 * time.Second

var (
	uncommitted = flag.Int("uncommitted", 30, "number of writes that n1 receives without a majority; 0 is the control")
	rate        = flag.Uint("rate", 100, "writes per second during the repair; at least 1")
	debug       = flag.Bool("debug", false, "print the debug logs of the servers")
)

type node struct {
	*server.Server
	js jetstream.JetStream
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func start(dir string, number int) node {
	name := fmt.Sprint("n", number)
	s := must(server.NewServer(&server.Options{ServerName: name, Host: "127.0.0.1", Port: -1, NoSigs: true, Debug: *debug, Logtime: true,
		JetStream: true, StoreDir: dir + "/" + name, Cluster: server.ClusterOpts{Name: "demo", Host: "127.0.0.1", Port: 16250 + number},
		Routes: server.RoutesFromStr("nats://127.0.0.1:16251,nats://127.0.0.1:16252,nats://127.0.0.1:16253")}))
	if *debug {
		s.ConfigureLogger()
	}
	s.Start()
	return node{s, must(jetstream.New(must(nats.Connect(s.ClientURL(), nats.NoReconnect()))))}
}

func (n node) leads() bool { return n.JetStreamIsStreamLeader("$G", "demo") }

func (n node) write(timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_, err := n.js.Publish(ctx, "demo", []byte("value"))
	return err == nil
}

// timeToWrite sends writes at a steady rate, and returns when the first one succeeds. The rate matters, because a new entry in the log
// can start a round of the repair.
func (n node) timeToWrite() time.Duration {
	began, succeeded := time.Now(), make(chan bool)
	for next := time.Tick(time.Second / time.Duration(*rate)); ; {
		select {
		case <-next:
			go func() {
				if n.write(time.Second) {
					succeeded <- true
				}
			}()
		case <-succeeded:
			return time.Since(began)
		}
	}
}

func await(what string, done func() bool) {
	for !done() {
		time.Sleep(200 * time.Millisecond)
	}
	fmt.Println(what)
}

func main() {
	flag.Parse()
	time.AfterFunc(10*time.Minute, func() { panic("not finished within 10 minutes") })
	dir := must(os.MkdirTemp("", "nats-slow-repair"))
	n1, n2, n3 := start(dir, 1), start(dir, 2), start(dir, 3)
	await("the stream exists", func() bool {
		_, err := n1.js.CreateStream(context.Background(), jetstream.StreamConfig{Name: "demo", Replicas: 3})
		return err == nil
	})
	await("n1 leads the stream", func() bool {
		if !n1.leads() { // sends the request of `nats stream cluster step-down --preferred n1`
			n1.js.Conn().Request("$JS.API.STREAM.LEADER.STEPDOWN.demo", []byte(`{"placement":{"preferred":"n1"}}`), time.Second)
			time.Sleep(time.Second)
		}
		return n1.leads() && n1.write(time.Second)
	})
	n2.Shutdown()
	n3.Shutdown()
	for range *uncommitted {
		n1.write(20 * time.Millisecond) // the pause gives each write its own entry in the log
	}
	n1.Shutdown()
	fmt.Printf("n2 and n3 stop; n1 receives %d writes that it cannot commit, and stops\n", *uncommitted)

	leader, follower := start(dir, 2), start(dir, 3)
	for written := 0; written < 100; {
		if leader.write(time.Second) {
			written++
		}
	}
	if follower.leads() {
		leader, follower = follower, leader
	}
	follower.Shutdown()
	start(dir, 1)
	fmt.Printf("n2 and n3 start, and commit 100 writes; the follower %s stops, and n1 starts\n", follower.Name())
	await("n1 is connected to "+leader.Name(), func() bool { return leader.NumRemotes() == 1 })
	waited := leader.timeToWrite()
	os.RemoveAll(dir)
	if waited > patience {
		fmt.Printf("VIOLATION: two connected servers of three accepted no write for %.1f s\n", waited.Seconds())
		os.Exit(1)
	}
	fmt.Printf("a write succeeded after %.1f s\n", waited.Seconds())
}
