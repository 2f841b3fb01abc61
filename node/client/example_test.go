package client_test

import (
	"fmt"
	"log"
	"time"

	"raftlab/node/client"
)

// One loop gets the settings, and then each change of them.
func Example_configuration() {
	c, ctx, done := exampleClient() // client.New(client.Config{Nodes: []string{"n1:8000", "n2:8000", "n3:8000"}})
	defer done()
	c.Put(ctx, "config/color", client.Value{Data: []byte("blue")})
	for event, err := range c.WatchKey(ctx, "config/color") {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s\n", event.Changes[0].Value.Data)
		if !event.Reset {
			break
		}
		c.Put(ctx, "config/color", client.Value{Data: []byte("green")}) // as another program would
	}
	// Output:
	// blue
	// green
}

// An instance repeats the same Put after each third of its TTL. This one stops after the first, so its key expires.
func Example_serviceDiscovery() {
	c, ctx, done := exampleClient()
	defer done()
	for event, err := range c.Watch(ctx, "svc/") {
		if err != nil {
			log.Fatal(err)
		} else if event.Reset { // the event has all instances: none yet
			c.Put(ctx, "svc/a", client.Value{Data: []byte("10.0.0.1"), TTL: 200 * time.Millisecond})
		} else if change := event.Changes[0]; change.Expired {
			fmt.Println(change.Key, "is gone")
			break
		} else {
			fmt.Printf("%s is at %s\n", change.Key, change.Value.Data)
		}
	}
	// Output:
	// svc/a is at 10.0.0.1
	// svc/a is gone
}

// The holder works with the context of its lease. Lease.Check fences writes to the cluster, and Lease.Token those to other systems.
func Example_lock() {
	c, ctx, done := exampleClient()
	defer done()
	lease, err := c.Lock(ctx, "locks/report", 30*time.Second)
	if err != nil {
		log.Fatal(err)
	}
	write := client.Txn{If: []client.Check{lease.Check()}, Then: []client.Op{client.OpPut("report", client.Value{Data: []byte("done")})}}
	result, _ := c.Txn(lease.Context(), write)
	fmt.Println("with the lock:", result.Succeeded)
	lease.Release(ctx)
	result, _ = c.Txn(ctx, write)
	fmt.Println("without it:", result.Succeeded)
	// Output:
	// with the lock: true
	// without it: false
}

// Each candidate calls Elect, and leads until the context of its lease ends.
func Example_election() {
	c, ctx, done := exampleClient()
	defer done()
	lease, err := c.Elect(ctx, "primary", "db1:5432", 30*time.Second)
	if err != nil {
		log.Fatal(err)
	}
	defer lease.Release(ctx)
	leader, token, err := c.Leader(ctx, "primary") // any client can ask
	fmt.Println(leader, token == lease.Token(), err)
	// Output: db1:5432 true <nil>
}

// Add counts exactly once, also if the client must send it again.
func Example_counter() {
	c, ctx, done := exampleClient()
	defer done()
	c.Add(ctx, "visits", 2)
	fmt.Println(c.Add(ctx, "visits", 1))
	// Output: 3 <nil>
}
