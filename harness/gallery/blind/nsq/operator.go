// The operator uses the HTTP APIs of nsqd and nsqlookupd as nsqadmin does, as long as the load runs.

package main

import (
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"time"

	"github.com/nsqio/go-nsq"
)

func operate(chores <-chan struct{}) {
	all := []func(node string) error{pause, scratch, tail}
	for range chores {
		err := all[rand.IntN(len(all))](nsqds[rand.IntN(len(nsqds))])
		if err != nil {
			log.Print("operator: ", err)
		}
		time.Sleep(500 * time.Millisecond)
	}
}

func pause(node string) error {
	paths := []string{"/topic/pause?topic=mails", "/channel/pause?topic=orders&channel=shipping"}
	err := post(node+":4151", paths[rand.IntN(len(paths))])
	time.Sleep(time.Second)
	return errors.Join(err, unpause(node))
}

func unpause(node string) error {
	return post(node+":4151", "/topic/unpause?topic=mails", "/channel/unpause?topic=orders&channel=shipping")
}

// scratch takes a topic through its life. It ends as in "Deletion and Tombstones" of nsqlookupd.
func scratch(node string) error {
	name := fmt.Sprintf("scratch-%08x", rand.Uint32())
	topic := "?topic=" + name
	channel := topic + "&channel=c"
	err := post(node+":4151", "/topic/create"+topic, "/channel/create"+channel)
	if err != nil {
		return err
	}
	_, err = request("POST", node+":4151/mpub"+topic, "a\nb\nc")
	if err != nil {
		return err
	}
	time.Sleep(time.Second)
	for _, lookupd := range lookupds {
		post(lookupd+":4161", "/topic/tombstone"+topic+"&node="+node+":4151") // an nsqlookupd may be away
	}
	err = post(node+":4151", "/channel/empty"+channel, "/channel/delete"+channel, "/topic/empty"+topic)
	if err != nil {
		return err
	}
	note("sent", node, name)
	err = post(node+":4151", "/topic/delete"+topic)
	if err != nil {
		return err
	}
	note("deleted", node, name)
	for _, lookupd := range lookupds {
		post(lookupd+":4161", "/topic/delete"+topic)
	}
	return nil
}

// tail subscribes to an ephemeral channel, which must disappear afterwards, as must an ephemeral topic.
func tail(node string) error {
	topics := []string{"orders", "live#ephemeral"}
	return subscribe(node, topics[rand.IntN(len(topics))], "tail#ephemeral", time.Second, func(*nsq.Message) error { return nil })
}
