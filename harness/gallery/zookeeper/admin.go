package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/go-zookeeper/zk"

	"raftlab/gallery/client"
)

// letters has the commands of "The Four Letter Words" in the Administrator's Guide, by the name of a command of the lab.
var letters = map[string][]string{
	"inspect": {"conf", "cons", "dirs", "dump", "mntr", "wchs"},
	"reset":   {"crst", "srst"},
}

// ask sends one of these words, and returns the answer.
func ask(ctx context.Context, endpoint, word string) (string, error) {
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", endpoint)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	deadline, _ := ctx.Deadline()
	conn.SetDeadline(deadline)
	fmt.Fprint(conn, word)
	text, err := io.ReadAll(conn)
	if strings.Contains(string(text), "not in the whitelist") || strings.Contains(string(text), "not currently serving") {
		return "", fmt.Errorf("%s: %s", word, text)
	}
	return string(text), err
}

func askAll(ctx context.Context, endpoint string, words []string) client.Answer {
	for _, word := range words {
		_, err := ask(ctx, endpoint, word)
		if err != nil {
			return client.Failed(err)
		}
	}
	return client.OK()
}

// reconfigure executes the commands of the guide "Dynamic Reconfiguration". A removed server keeps running, and follows without a vote.
func reconfigure(conn *zk.Conn, op client.Operation) error {
	const anyVersion = -1
	id := strings.TrimPrefix(op.Other, "n") // as in the script start
	var err error
	switch op.Value {
	case "remove":
		_, err = conn.IncrementalReconfig(nil, []string{id}, anyVersion)
	case "add":
		_, err = conn.IncrementalReconfig([]string{fmt.Sprintf("server.%s=%s:2888:3888;2181", id, op.Other)}, nil, anyVersion)
	case "member":
		err = member(conn, id)
	default:
		err = fmt.Errorf("the client has no command %q", op.Value)
	}
	return err
}

func member(conn *zk.Conn, id string) error {
	const path = "/zookeeper/config"
	_, err := conn.Sync(path)
	if err != nil {
		return err
	}
	config, _, err := conn.Get(path)
	if err == nil && !strings.Contains(string(config), "server."+id+"=") {
		return fmt.Errorf("the configuration is %q", config)
	}
	return err
}
